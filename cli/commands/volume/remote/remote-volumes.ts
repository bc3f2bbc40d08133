/** The volumes of an `openrc`'s project, found by name and described as the commands print them. */
import Type from 'typebox';
import { systemClock } from '#common/clock';
import { Failure } from '#common/failure';
import { findOnlyMatch } from '#common/input/only-match';
import {
  gib,
  ifFound,
  isId,
  type Snapshot,
  sessionOptions,
  type Volume,
  VolumeApi,
} from '#common/volume-client/volume-api';
import type { SnapshotSummary, VolumeSummary } from '#core/control/calls/call-results';
import type { Credentials } from '../../../servers/credentials.ts';
import { Session, unless } from '../../../servers/session.ts';

const text = Type.String();
const schedule = Type.Object({
  keep: text,
  due_at: text,
  missed: Type.Boolean(),
  failure: Type.Union([text, Type.Null()]),
});
const undoPoint = Type.Object({ id: text, created_at: text, expires_at: text });
const message = Type.Object({ user_message: text, created_at: text });

/** Cinder's times have no zone. */
export const microsOf = (time: string): number => Date.parse(time.replace(/Z?$/, 'Z')) * 1000;

export class RemoteVolumes {
  readonly session: Session;
  readonly api: VolumeApi;

  private constructor(session: Session) {
    this.session = session;
    this.api = new VolumeApi(async () => session, systemClock);
  }

  static async open(credentials: Credentials): Promise<RemoteVolumes> {
    return new RemoteVolumes(await Session.open(credentials, sessionOptions));
  }

  /** By ID, name or `PROJECT:NAME`. */
  async get(reference: string): Promise<Volume> {
    const own = `${this.session.project.name}:`;
    const volume =
      (isId(reference) ? await this.api.find('volume', reference) : undefined) ??
      (await this.findNamed(reference)) ??
      (reference.startsWith(own) ? await this.findNamed(reference.slice(own.length)) : undefined);
    if (volume !== undefined) return volume;
    const why = `The project ${this.session.project.name} has no volume ${reference}. List its volumes with pileus volume list`;
    throw new Failure('missing', 'no-such-volume', why);
  }

  async findNamed(name: string): Promise<Volume | undefined> {
    const all = await this.api.list('volume', { name });
    const named = all.map((one) => ({ ...one, name: one.name ?? '' }));
    return findOnlyMatch(named, { kind: 'volume', idOrName: name, describe: (one) => one.status });
  }

  requireOwnProject(idOrName: string | undefined): void {
    const { id, name } = this.session.project;
    if (idOrName === undefined || [id, name].includes(idOrName)) return;
    const why = `The loaded openrc is for the project ${name}. Load one for ${idOrName}, or omit --project`;
    throw new Failure('denied', 'other-project', why);
  }

  /**
   * Waits for the end of the volume's operation, however long that takes. Undefined if the volume
   * is gone.
   */
  async settled(id: string): Promise<Volume | undefined> {
    for (;;) {
      const result = await unless('busy', Promise.all([this.api.findSettled('volume', id)]));
      if (result !== undefined) return result[0];
      await systemClock.sleep(1_000);
    }
  }

  /** Begins an operation, waits for it, and fails with the message that it leaves for users. */
  async change(id: string, begin: () => Promise<unknown>): Promise<void> {
    const known = new Set((await this.messagesOf(id)).map((one) => one.created_at));
    await begin();
    await this.settled(id);
    const failure = (await this.messagesOf(id)).find((one) => !known.has(one.created_at));
    if (failure) throw new Failure('conflict', 'operation-failed', failure.user_message);
  }

  /** The latest first. */
  messagesOf(id: string) {
    return this.api.get(`messages?resource_uuid=${id}`, 'messages', Type.Array(message));
  }

  async rowOf(volume: Volume): Promise<VolumeSummary> {
    const { id, name, size, status: state, 'os-vol-tenant-attr:tenant_id': project_id } = volume;
    const { project: own } = this.session;
    const project = project_id === own.id ? own.name : project_id;
    const row = { id, name: name || id, size: size * gib, project, project_id, state };
    // A volume that is being created or deleted has no record of holders.
    const holding = state === 'available' ? undefined : await ifFound(this.api.holdingOf(id));
    const { holders = [], fenced = [] } = holding ?? {};
    return { ...row, ...(holders.length > 0 && { holders }), ...(fenced.length > 0 && { fenced }) };
  }

  async summaryOf(reference: string): Promise<VolumeSummary> {
    const volume = await this.get(reference);
    const path = `volumes/${volume.id}/snapshot-schedule`;
    const kept = await this.api.get(path, 'schedule', Type.Union([schedule, Type.Null()]));
    const created = new Date(microsOf(volume.created_at) / 1000).toISOString();
    return { ...(await this.rowOf(volume)), created, ...(kept && { schedule: kept }) };
  }

  /** Oldest first, with the states before reverts. */
  async snapshotsOf({ id: volume, size }: Volume): Promise<SnapshotSummary[]> {
    const taken = await this.api.list('snapshot', { volume_id: volume });
    const path = `volumes/${volume}/undo-points`;
    const points = (await this.api.get(path, 'undo_points', Type.Array(undoPoint))).map((one) => ({
      ...{ id: one.id, volume, name: '', sizeBytes: size * gib, state: 'undo' },
      ...{ createdUs: microsOf(one.created_at), expiresUs: microsOf(one.expires_at) },
    }));
    return [...taken.map(snapshotSummary), ...points].sort((a, b) => a.createdUs - b.createdUs);
  }

  async getSnapshot(volume: Volume, idOrName: string): Promise<SnapshotSummary> {
    const match = findOnlyMatch((await this.snapshotsOf(volume)).toReversed(), {
      kind: 'snapshot',
      idOrName,
      describe: ({ createdUs }) => `of ${new Date(createdUs / 1000).toISOString()}`,
    });
    if (match !== undefined) return match;
    const why = `The volume has no snapshot ${idOrName}. List its snapshots with pileus volume snapshots ${volume.id}`;
    throw new Failure('missing', 'snapshot-missing', why);
  }
}

export const snapshotSummary = (snapshot: Snapshot): SnapshotSummary => ({
  id: snapshot.id,
  volume: snapshot.volume_id,
  name: snapshot.name ?? '',
  sizeBytes: snapshot.size * gib,
  createdUs: microsOf(snapshot.created_at),
  state: snapshot.status,
  ...(snapshot['pileus:scheduled'] === true && { scheduled: true }),
});
