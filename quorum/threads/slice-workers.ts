/**
 * Runs a row's reads and attempts in the worker that has the row's slice, so that each crosses
 * threads once and not for every replica. While a slice changes its worker, a row has two owners.
 */
import { giveBack, type ThreadCalls } from '#common';
import {
  type AttemptOutcome,
  type Row,
  type RowAttempt,
  type RowKey,
  type RowOwnerService,
  sliceOfPartition,
} from '#wire';
import {
  type PackedAttempt,
  type PackedKey,
  type PackedOutcome,
  type PackedRow,
  packAttempt,
  packKey,
  packOutcome,
  packRow,
  unpackAttempt,
  unpackKey,
  unpackOutcome,
  unpackRow,
} from './packed-rows.ts';

export interface LocalRows extends RowOwnerService {
  readRow(key: RowKey, body: boolean): Promise<Row | undefined>;
}

/** Also offers `own`, the rows as this worker serves them, to the other workers. */
export function inSliceWorkers(own: LocalRows, threads: ThreadCalls): LocalRows {
  threads.offer('read row', (key: PackedKey, body: boolean) =>
    own.readRow(unpackKey(key), body).then(packRow),
  );
  threads.offer('write row', async (packed: PackedAttempt) => {
    const attempt = unpackAttempt(packed);
    const outcome = await own.writeRow(attempt);
    giveBack(attempt.body);
    return packOutcome(outcome);
  });
  const workerOf = ({ table, partition }: RowKey) =>
    threads.workerOf(sliceOfPartition(table, partition));
  return {
    readRow: (key, body) => {
      const worker = workerOf(key);
      if (worker === threads.self) return own.readRow(key, body);
      return threads
        .call<PackedRow | undefined>(worker, 'read row', [packKey(key), body])
        .then((row) => unpackRow(key, row));
    },
    writeRow: (attempt: RowAttempt): Promise<AttemptOutcome> => {
      const worker = workerOf(attempt.key);
      if (worker === threads.self) return own.writeRow(attempt);
      return threads
        .call<PackedOutcome>(worker, 'write row', [packAttempt(attempt)])
        .then((outcome) => unpackOutcome(attempt.key, outcome));
    },
  };
}
