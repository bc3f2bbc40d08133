/** Finds a write that handoffs have acknowledged, and that the primaries have yet to get. */
import { Failure } from '#common';
import { compareVersions, noVersion, type Row, type RowKey } from '#wire';
import type { Core } from '../core.ts';
import { rowHandoffs } from '../handoff.ts';

/** Invariant: the handoffs are read first, since repair moves a row from them to the primaries. */
export async function readUnlessHandedOff(
  core: Core,
  keys: readonly RowKey[],
  readPrimaries: () => Promise<Row | undefined>,
): Promise<Row | undefined> {
  const reads = keys.flatMap((key) =>
    rowHandoffs(core, key.hash).map((replica) =>
      replica
        .call('row', 0, (device) => device.readRow(key, { body: false }))
        .catch((cause: unknown) => {
          const message = `Device d${replica.device + 1} may have a newer write, and does not answer. Bring it back, or remove it`;
          const options = { cause, facts: { handoff: true }, worded: true };
          throw new Failure('unreachable', 'no-quorum', message, options);
        }),
    ),
  );
  const handedOff = await Promise.all(reads);
  const row = await readPrimaries();
  if (!handedOff.some((one) => one && compareVersions(one.version, row?.version ?? noVersion) > 0))
    return row;
  const message = 'A handoff device has a newer write than the primaries. Retry after repair';
  throw new Failure('conflict', 'update-contended', message);
}
