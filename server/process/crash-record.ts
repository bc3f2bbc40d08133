/**
 * The data plane's recent deaths, and the jobs that ran at each (../DESIGN.md). The file exists
 * while the process runs, so a file that is found at the start means a death.
 */
import { type Static, Type } from 'typebox';
import { Compile } from 'typebox/compile';
import {
  type Clock,
  ifThere,
  JobPauses,
  type Logger,
  renderBytes,
  reportFailure,
  reportSuccess,
  systemCodeOf,
  type Timer,
  type WorkObservers,
} from '#common';
import { commandName } from '#common/system/environment';
import type { DataFolder } from '#membership/folder/data-folder';
import { dataPlaneWork } from '#membership/status/failing-work';

const Jobs = Type.Array(Type.String());
const Death = Type.Object({ atUs: Type.Number(), how: Type.String(), working: Jobs });
type Death = Static<typeof Death>;
const recordFile = Compile(
  Type.Object({ bootId: Type.String(), working: Jobs, deaths: Type.Array(Death) }),
);

export interface CrashRecordParts {
  readonly folder: Pick<DataFolder, 'path' | 'files'>;
  readonly clock: Clock;
  /** How the last process ended, if the supervisor has outlived it. */
  readonly lastEnd: string | undefined;
  readonly bootId: string;
  /** The memory limit of the cgroup. */
  readonly limitBytes: number | undefined;
}

const deathsMax = 3;
const rememberedUs = 3_600_000_000;

export class CrashRecord {
  readonly pauses: JobPauses;
  private readonly parts: CrashRecordParts;
  private readonly path: string;
  private readonly deaths: readonly Death[];
  private log: Logger | undefined;
  private expiry: Timer | undefined;
  private isClosed = false;

  constructor(parts: CrashRecordParts) {
    const { folder, clock, limitBytes, bootId } = parts;
    this.parts = parts;
    this.path = folder.path('run', 'crashes.json');
    const found = this.read();
    // The kernel may kill a whole cgroup. Otherwise this was the operator, or a power cut.
    const isSuspicious =
      limitBytes !== undefined && found?.bootId === bootId && found.working.length > 0;
    const how = parts.lastEnd ?? (isSuspicious && 'was killed together with its supervisor');
    const last = found && how ? [{ atUs: clock.nowUs(), how, working: found.working }] : [];
    this.deaths = [...(found?.deaths ?? []), ...last].filter((death) => this.isRecent(death));
    this.pauses = new JobPauses({
      clock,
      isPaused: (job) => this.suspects.includes(job),
      record: (working) => this.write(working),
    });
  }

  /** Lists repeated deaths in `status`, until an hour after the last death. */
  start(log: Logger, observers: WorkObservers): void {
    const { clock, limitBytes } = this.parts;
    const { deaths, suspects } = this;
    this.log = log;
    this.write([]);
    const last = deaths.at(-1);
    if (last === undefined || deaths.length < deathsMax) return;
    const limit =
      limitBytes === undefined ? 'no memory limit' : `a memory limit of ${renderBytes(limitBytes)}`;
    let what = `has been restarted ${deaths.length} times within an hour; the last one ${last.how}, with ${limit}`;
    if (suspects.length > 0)
      what += `. These jobs ran each time, and are paused for an hour: ${suspects.join(', ')}`;
    const cause = /SIGKILL|killed/.test(last.how)
      ? 'unless somebody killed it, memory probably ran out (`dmesg` tells), so give it more (docs/operator/sizing.md)'
      : `see the cause in \`${commandName} logs start\``;
    const effect = suspects.length > 0 ? 'resume the jobs' : 'clear this line';
    const remedy = `${cause}. To ${effect} now, restart in order: \`${commandName} down\`, then \`${commandName} up\``;
    const work = { name: dataPlaneWork, remedy, isCertain: true };
    log.error({ remedy }, `the data plane ${what}`);
    reportFailure(observers, work, new Error(what));
    const leftMs = (last.atUs + rememberedUs - clock.nowUs()) / 1000;
    this.expiry = clock.after(leftMs, () => reportSuccess(observers, work));
  }

  /**
   * For a process that exits by itself, perhaps too suddenly for `pauses` to have recorded the
   * exit.
   */
  noteExit(): void {
    this.write(this.pauses.working);
  }

  close(): void {
    this.isClosed = true;
    this.expiry?.cancel();
    this.unlessUnwritable(() => this.parts.folder.files.rmSync(this.path, { force: true }));
  }

  private get suspects(): readonly string[] {
    const latest = this.deaths.slice(-deathsMax);
    const last = latest[deathsMax - 1];
    if (last === undefined || !this.isRecent(last)) return [];
    return last.working.filter((job) => latest.every(({ working }) => working.includes(job)));
  }

  private isRecent({ atUs }: Death): boolean {
    return Math.abs(this.parts.clock.nowUs() - atUs) < rememberedUs;
  }

  /** The file is not synced, so a power loss or a full disk may leave it incomplete. */
  private read() {
    const text = ifThere(() => this.parts.folder.files.readFileSync(this.path, 'utf8'));
    if (text === undefined) return undefined;
    try {
      const value: unknown = JSON.parse(text);
      if (recordFile.Check(value)) return value;
    } catch (error) {
      if (!(error instanceof SyntaxError)) throw error;
    }
    return { bootId: '', working: [], deaths: [] };
  }

  private write(working: readonly string[]): void {
    if (this.isClosed) return;
    const { files } = this.parts.folder;
    const text = JSON.stringify({ bootId: this.parts.bootId, working, deaths: this.deaths });
    this.unlessUnwritable(() => {
      files.writeFileSync(`${this.path}.new`, text, { mode: 0o600 });
      files.renameSync(`${this.path}.new`, this.path);
    });
  }

  private unlessUnwritable(change: () => void): void {
    try {
      change();
    } catch (err) {
      if (systemCodeOf(err) === undefined) throw err;
      this.log?.debug({ err }, 'cannot write the record of crashes');
    }
  }
}
