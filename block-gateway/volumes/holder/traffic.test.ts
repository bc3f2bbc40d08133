/** The I/O history of volumes, on virtual time. */
import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { command } from '#common/nbd/protocol';
import { type IoMeter, type IoSpan, stepStartOf } from '../../nbd/io-meter.ts';
import { ioSeriesOf } from './io-series.ts';
import { Traffic } from './traffic.ts';

const client = { attachment: 'a', address: undefined, isGuest: false, readOnly: false };

async function start() {
  const clock = new VirtualClock();
  const nowS = () => clock.nowUs() / 1e6;
  await clock.advance((stepStartOf(nowS(), 'day') + 900 - nowS()) * 1_000);
  const gateways = [new Traffic(clock), new Traffic(clock)] as const;
  const seriesOf = (span: IoSpan, observedS = gateways[0].sinceS) => {
    const query = { span, untilS: stepStartOf(nowS(), 'minutes') };
    const found = gateways.flatMap((gateway) => gateway.of(['v'], query));
    const samples = found.flatMap((one) => one.samples);
    return ioSeriesOf(samples, query, observedS);
  };
  return { clock, gateways, seriesOf };
}

function receive(meter: IoMeter, type: number, count: number): void {
  meter.beginBatch();
  for (let done = 0; done < count; done++) meter.count(type, 4096);
  meter.endBatch();
}

test('the rates of all gateways are added, and latency includes the wait', async () => {
  const { clock, gateways, seriesOf } = await start();
  const [{ meter }, other] = [gateways[0].join('v', client), gateways[1].join('v', client)];
  receive(meter, command.write, 20);
  receive(other.meter, command.write, 10);
  receive(meter, command.flush, 2);
  const sinceMs = meter.beginWait();
  await clock.advance(8);
  meter.endWait(command.flush, sinceMs);
  expect(seriesOf('minutes')).toEqual([]);
  await clock.advance(20_000);
  receive(meter, command.read, 60);
  expect(seriesOf('minutes')).toMatchObject([
    {
      write: { perS: 3, bytesPerS: 3 * 4096 },
      flush: { latencyMs: 4 },
      read: { perS: 0, latencyMs: undefined },
    },
    { write: { perS: 0 } },
  ]);
  await clock.advance(10_000);
  for (const span of ['hour', 'day'] as const)
    expect(seriesOf(span)).toMatchObject([{ write: { perS: 1 }, read: { perS: 2 } }]);
  // While a gateway is down, an interval without samples is unknown instead of idle.
  expect(seriesOf('minutes', Number.POSITIVE_INFINITY)).toHaveLength(2);
});

test('the history is bounded, and outlasts its connections', async () => {
  const { clock, gateways, seriesOf } = await start();
  const [traffic] = gateways;
  const { meter, leave } = traffic.join('v', client);
  for (let minute = 0; minute < 2 * 1_440; minute++) {
    receive(meter, command.read, 6);
    await clock.advance(60_000);
  }
  leave();
  expect(meter.samples('day', Number.POSITIVE_INFINITY).length).toBeLessThan(100);
  expect(seriesOf('day').map(({ read }) => read.perS)).toEqual(Array(96).fill(0.1));
  traffic.join('connected', client);
  for (let volume = 0; volume < 1_024; volume++) traffic.join(String(volume), client).leave();
  const left = traffic.of(['v', 'connected', '0'], undefined);
  expect(left.map(({ volume }) => volume)).toEqual(['connected', '0']);
});
