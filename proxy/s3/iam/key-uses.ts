/** The time at which each access key last signed a request in this region. */
import { type Clock, type Logger, messageOf } from '#common';
import type { Records } from '#objects';
import type { Caller } from '../request/request.ts';

export interface KeyUse {
  readonly atMs: number;
  readonly service: string;
}

/** A worker writes a key's record at most once in this time. */
const everyMs = 600_000;
const keysMax = 100_000;

/** One partition, so that the records of deleted keys can be found. */
const partition = { kind: 'key-use', owner: '' };

const recordOf = (accessKey: string) => ({ ...partition, name: accessKey });

/** An earlier key may have had the same name, so a use before `createdMs` does not count. */
export async function findKeyUse(
  records: Records,
  accessKey: string,
  createdMs = 0,
): Promise<KeyUse | undefined> {
  const [time, service = ''] = (await records.find(recordOf(accessKey)))?.split(' ') ?? [];
  return Number(time) >= createdMs ? { atMs: Number(time), service } : undefined;
}

export const keyUseCalls = (records: Records) => ({
  findLastUseMs: async (accessKey: string, createdMs: number) =>
    (await findKeyUse(records, accessKey, createdMs))?.atMs,
  noteUse: (name: string, atMs: number) => records.put(recordOf(name), `${atMs} identity`),
  listUses: (page: { readonly after: string; readonly limit: number }) =>
    records.list(partition, page),
  deleteUse: ({ name, text }: { readonly name: string; readonly text: string }) =>
    records.update(recordOf(name), (present) => (present === text ? undefined : present)),
});

interface KeyUsesParts {
  readonly records: Records;
  readonly clock: Clock;
  readonly log: Logger;
}

export class KeyUses {
  private readonly parts: KeyUsesParts;
  private readonly noted = new Map<string, { readonly userId: string; readonly atMs: number }>();

  constructor(parts: KeyUsesParts) {
    this.parts = parts;
  }

  /** Runs for every request, which does not wait for the write. */
  note({ accessKey, session, identity: { userId } }: Caller, service: string, nowMs: number): void {
    // Requesting a session was the use of its key.
    if (accessKey === '' || session !== undefined) return;
    const last = this.noted.get(accessKey);
    if (last?.userId === userId && Math.abs(nowMs - last.atMs) < everyMs) return;
    if (this.noted.size >= keysMax) this.noted.clear();
    this.noted.set(accessKey, { userId, atMs: nowMs });
    const { records, clock, log } = this.parts;
    void records
      .put(recordOf(accessKey), `${Math.ceil(clock.nowUs() / 1000)} ${service}`)
      .catch((error) => log.info({ accessKey }, `a key's use was not noted: ${messageOf(error)}`));
  }
}
