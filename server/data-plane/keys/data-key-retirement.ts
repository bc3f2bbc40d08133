/** The operator's calls on data keys, and the job that retires their former versions. */
import { Failure, isFailure, messageOf, type StepOutcome } from '#common';
import type { KeyVersion } from '#core/control/calls/call-results';
import type { Handlers } from '#core/control/calls/call-table';
import { containerTable, type ObjectService, retireVersions } from '#objects';
import type { Verifier } from '#replicator/verify/index';

export interface RetirementParts {
  readonly objects: ObjectService;
  readonly verifier: Pick<Verifier, 'partitionKeys'>;
}

/** By key name, the version below which all versions are to be retired. */
const requests = { kind: 'key-retirement', owner: '' };
/** The key of `core/secret`, whose payloads are in the database and in its backups. */
const databaseKey = 'secrets';
/** Fewer failures of a retirement are not reported to the operator who waits for it. */
const failuresMin = 3;

export class DataKeyRetirement {
  private readonly parts: RetirementParts;
  private running: AsyncGenerator<number, void> | undefined;
  /**
   * The keys are served round-robin, so that a retirement that keeps failing delays no other
   * retirement.
   */
  private lastKey: string | undefined;
  /** By key name, since the operator's last request. */
  private readonly failures = new Map<string, { count: number; error: unknown }>();

  constructor(parts: RetirementParts) {
    this.parts = parts;
  }

  calls(onRequest: () => void): Handlers<'key-'> {
    const { keys, records } = this.parts.objects;
    return {
      'key-show': ({ key }) => this.versionsOf(key),
      'key-create': async ({ key }) => {
        await keys.makeKey(key);
        return await this.versionsOf(key);
      },
      'key-rotate': async ({ key }) => {
        await keys.checkExists(key);
        await keys.rotate(key);
        return await this.versionsOf(key);
      },
      'key-retire': async ({ key }) => {
        await records.put({ ...requests, name: key }, String(await this.newestOf(key)));
        this.failures.delete(key);
        onRequest();
        return await this.versionsOf(key);
      },
    };
  }

  async step(): Promise<StepOutcome> {
    const running = this.running ?? (await this.next());
    // A retirement that fails starts again, and finds less to do.
    this.running = undefined;
    if (running === undefined) return 'idle';
    if ((await running.next()).done !== true) this.running = running;
    return 'busy';
  }

  private async next() {
    const first = async (after?: string) => {
      const page = { limit: 1, ...(after !== undefined && { after }) };
      return (await this.parts.objects.records.list(requests, page)).entries[0];
    };
    const request = (this.lastKey && (await first(this.lastKey))) || (await first());
    this.lastKey = request?.name;
    return request && this.retire(request.name, request.text);
  }

  private async *retire(name: string, text: string): AsyncGenerator<number, void> {
    const { objects, verifier } = this.parts;
    async function* accounts() {
      for await (const key of verifier.partitionKeys(({ table }) => table === containerTable))
        yield key.partition;
    }
    try {
      yield* retireVersions(objects, { name, below: Number(text), accounts });
      const unlessNewer = (present: string | undefined) => (present === text ? undefined : present);
      await objects.records.update({ ...requests, name }, unlessNewer, { frees: true });
      this.failures.delete(name);
    } catch (error) {
      this.failures.set(name, { count: (this.failures.get(name)?.count ?? 0) + 1, error });
      throw error;
    }
  }

  private failureOf(key: string): Pick<KeyVersion, 'failure'> {
    const { count = 0, error } = this.failures.get(key) ?? {};
    if (count < failuresMin) return {};
    return { failure: { kind: isFailure(error) ? error.kind : 'bug', message: messageOf(error) } };
  }

  private async newestOf(key: string): Promise<number> {
    if (key === databaseKey) {
      const message = `The versions of the data key ${key} cannot be retired, because the database and its backups use them. To rewrap a secret, store it again`;
      throw new Failure('invalid', 'bad-arguments', message);
    }
    const [newest, ...former] = (await this.parts.objects.keys.list(key)).toReversed();
    if (newest !== undefined && former.length > 0) return newest.version;
    await this.parts.objects.keys.checkExists(key);
    const message = `The data key ${key} has no former version. Create a newer one with \`pileus data-key rotate ${key}\``;
    throw new Failure('conflict', 'bad-arguments', message);
  }

  private async versionsOf(key: string): Promise<KeyVersion[]> {
    const { keys, records } = this.parts.objects;
    // Read first: the request ends only after its versions are marked.
    const below = Number((await records.find({ ...requests, name: key })) ?? 0);
    return (await keys.list(key)).map(({ name, version, createdUs, isRetired }, at, all) => {
      const created = new Date(createdUs / 1000).toISOString();
      const former = version < below ? 'retiring' : isRetired ? 'retired' : 'former';
      const state = at === all.length - 1 ? 'current' : former;
      return { name, version, created, state, ...(state === 'retiring' && this.failureOf(key)) };
    });
  }
}
