/** Metrics for NBD reads, writes and flushes. A relayed connection counts at the holder. */
import { type CounterSeries, Counts, type Metrics } from '#common';
import { command } from '#common/nbd/protocol';
import { offsetsByCommand } from './io-meter.ts';

/** By NBD command. */
export type IoCounts = Readonly<
  Record<number, { readonly requests: CounterSeries; readonly bytes?: CounterSeries }>
>;

/** Adds the counts of an `IoMeter`. */
export function addMetered(counts: IoCounts, metered: readonly number[]): void {
  for (const [type, { requests, bytes }] of Object.entries(counts)) {
    const at = offsetsByCommand[Number(type)] ?? 0;
    requests.value += metered[at] ?? 0;
    if (bytes !== undefined) bytes.value += metered[at + 1] ?? 0;
  }
}

export function countIo(registry: Metrics): IoCounts {
  const counter = (name: string, help: string) =>
    new Counts({ name, help, type: 'counter', registry });
  const requests = counter('pileus_volume_requests_total', 'NBD reads and writes');
  const bytes = counter('pileus_volume_bytes_total', 'Bytes of NBD reads and writes');
  const lines = (direction: string) => ({
    requests: requests.line({ direction }),
    bytes: bytes.line({ direction }),
  });
  const flushes = counter('pileus_volume_flushes_total', 'NBD flush requests').line({});
  return {
    [command.flush]: { requests: flushes },
    [command.read]: lines('read'),
    [command.write]: lines('write'),
  };
}
