import { expect, it } from 'vitest';
import { ExternalTrafficMeter } from '#cloud/network';
import { noObservers, silentLogger, systemClock } from '#common';
import { listUsage, usageMigrations } from '#core/usage';
import { TrafficCounts } from '#proxy';
import { TestDatabase } from '../../../core/state/testing/engines.ts';
import { ObjectTraffic } from './traffic.ts';

it('traffic is added to the daily usage of its project, floating IP or router', async () => {
  const database = new TestDatabase('sqlite');
  try {
    const state = await database.open([usageMigrations]);
    const parts = { state, clock: systemClock, log: silentLogger, observers: noObservers };
    const recorded = async () => {
      const all = { fromUs: 0, toUs: Number.MAX_SAFE_INTEGER, limit: 100 };
      const sums = new Map<string, Record<string, number>>();
      // A test that runs at midnight has two days.
      for (const { kind, resourceId, facts } of await listUsage(state.db, all)) {
        const sum = sums.get(`${kind} ${resourceId}`) ?? {};
        sums.set(`${kind} ${resourceId}`, sum);
        for (const [name, value] of Object.entries(facts))
          sum[name] = (sum[name] ?? 0) + Number(value);
      }
      return Object.fromEntries(sums);
    };

    const counts = new TrafficCounts();
    const collect = async () => counts.take();
    const traffic = new ObjectTraffic({ ...parts, isMeasured: true, collect });
    const count = (account: string, container: string) => {
      const counting = counts.of(account, container);
      counting.requests += 1;
      counting.outgoingBytes += 10;
    };
    count('AUTH_p', 'photos');
    count('AUTH_p', 'films');
    count('SERVICE_x', 'own');
    // What a graph has collected is still billed.
    const { series } = (await traffic.recent()).report('AUTH_p', 'films', 'hour');
    expect(Math.max(...series.sent_bytes)).toBeGreaterThan(0);
    await traffic.write();
    count('AUTH_p', 'photos');
    await traffic.write();
    await traffic.write();
    const stored = { requests: 3, incoming_bytes: 0, outgoing_bytes: 30 };
    expect(await recorded()).toEqual({ 'object-traffic p': stored });
    expect(traffic.take().get('AUTH_p')?.get('photos')?.requests).toBe(2);
    expect(traffic.take().size).toBe(0);

    let seen: [id: string, incomingBytes: number][] = [['r', 1_000]];
    const outside = new ExternalTrafficMeter({
      isMeasured: true,
      ...parts,
      networks: {
        outsideTraffic: async () =>
          seen.map(([id, incomingBytes]) => ({
            host: 'h',
            by: 'router' as const,
            id,
            projectId: 'p',
            incomingBytes,
            outgoingBytes: 0,
          })),
      },
    });
    // A baseline, an increase, a host that is down, a new router, and a restarted switch.
    const polls: (typeof seen)[] = [
      seen,
      [['r', 1_010]],
      [],
      [
        ['r', 1_030],
        ['new', 7],
      ],
      [['r', 5]],
    ];
    for (const poll of polls) {
      seen = poll;
      await outside.write();
    }
    const of = (incoming_bytes: number) => ({ incoming_bytes, outgoing_bytes: 0 });
    expect(await recorded()).toMatchObject({
      'network-traffic r': of(35),
      'network-traffic new': of(7),
    });
    expect(outside.take().get('r')?.incomingBytes).toBe(35);
    expect(outside.take().get('r')?.incomingBytes).toBe(0);
  } finally {
    await database.remove();
  }
});
