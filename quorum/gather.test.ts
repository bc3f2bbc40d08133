import { describe, expect, test } from 'vitest';
import { Failure } from '#common';
import {
  gather,
  type HedgedRequest,
  isQueued,
  type QuorumRequest,
  readOrder,
  sendHedged,
  skipSuspended,
} from './gather.ts';
import { Quorum } from './quorum.ts';
import type { Replica } from './replica.ts';
import { ScriptedReplicas } from './testing/scripted-replicas.ts';

const lost = new Failure('unreachable', 'connection-lost', 'The call was lost');
const devicesOf = (all: readonly { device: number }[]) => all.map(({ device }) => device).join('');

/** Replicas whose replies the test gives, one at a time. */
class Calls extends ScriptedReplicas {
  /** The devices that were called. A `*` follows a request for the body. */
  sent = '';
  readonly all = this.core.all;
  private readonly replies = new Map<number, PromiseWithResolvers<number>>();

  send = ({ device }: Replica, whole?: unknown) => {
    this.sent += `${device}${whole === true ? '*' : ''}`;
    const reply = Promise.withResolvers<number>();
    this.replies.set(device, reply);
    return reply.promise;
  };

  async reply(device: number, error?: Error): Promise<void> {
    if (error === undefined) this.replies.get(device)?.resolve(device);
    else this.replies.get(device)?.reject(error);
    await this.clock.advance(0);
  }

  place(device: number, roundTripMs: number): void {
    const contact = { isResponsive: true, roundTripMs };
    Object.assign(this.services.get(device) ?? {}, { contact });
  }

  /** These properties replace those of the replica. */
  make(device: number, properties: Partial<Replica>): void {
    for (const [name, value] of Object.entries(properties))
      Object.defineProperty(this.core.replica(device), name, { value });
  }
}

/** Its `value` is undefined until the promise resolves. */
function watch<T>(promise: Promise<T>) {
  const seen: { value?: T } = {};
  void promise.then((value) => Object.assign(seen, { value }));
  return seen;
}

describe('a write', () => {
  function start(calls: Calls, more: Partial<QuorumRequest<number>> = {}) {
    const quorum = new Quorum<number>(more.replicas?.length ?? 3, { patient: true });
    const sort = ({ device }: Replica) => quorum.yes(device, device);
    const request = { quorum, sort, replicas: calls.all.slice(0, 3), send: calls.send, ...more };
    return { quorum, verdict: watch(gather(request)) };
  }

  test('skips devices that are down or deferred, while the others are a quorum', () => {
    const calls = new Calls({ devices: 7 });
    const quorum = new Quorum(7);
    expect(skipSuspended(calls.all, quorum)).toEqual({ replicas: calls.all });
    calls.make(0, { isSuspended: true });
    calls.silence(1);
    expect(devicesOf(skipSuspended(calls.all, quorum, [2, 3]).replicas)).toBe('0123456');
    const { replicas, spare } = skipSuspended(calls.all, quorum, [2]);
    expect([devicesOf(replicas), devicesOf(quorum.failures)]).toEqual(['3456', '012']);
    const failed = calls.core.replica(3);
    expect(spare?.(failed, new Failure('denied', 'row-fenced', 'Fenced'))).toBeUndefined();
    expect(spare?.(failed, lost)?.device).toBe(2);
  });

  test('reaches an owner without a vote once, after the quorum', async () => {
    const calls = new Calls({ devices: 4 });
    const replicas = Object.assign(calls.all.slice(0, 3), { nonVoting: calls.all.slice(3) });
    const seen: string[] = [];
    const { verdict } = start(calls, { replicas, onLastSent: () => seen.push('last') });
    for (const device of [0, 1, 2]) {
      await calls.reply(device);
      seen.push(`${calls.sent} ${verdict.value}`);
    }
    expect(seen).toEqual(['012 undefined', '0123 enough', 'last', '0123 enough']);
  });

  test('goes to a spare in place of a replica that fails', async () => {
    const calls = new Calls({ devices: 4 });
    const spares = calls.all.slice(3);
    const { verdict } = start(calls, { spare: () => spares.pop() });
    for (const device of [0, 1]) await calls.reply(device, lost);
    for (const device of [2, 3]) await calls.reply(device);
    expect(verdict.value).toBe('enough');
  });

  test('has an unknown outcome after two failures without a spare', async () => {
    const calls = new Calls({ devices: 3 });
    const { verdict } = start(calls);
    for (const device of [0, 1]) await calls.reply(device, lost);
    expect(verdict.value).toBe('indeterminate');
  });

  test.each([undefined, lost])(
    'leaves stragglers behind after a majority has replied, and ignores their replies (%s)',
    async (late) => {
      const calls = new Calls({ devices: 5 });
      const sort = ({ device }: Replica) =>
        device === 1 ? quorum.no({ timeUs: 1, coordinator: 1 }) : quorum.yes(device, device);
      const { quorum, verdict } = start(calls, { sort, replicas: calls.all });
      for (const device of [0, 4]) await calls.reply(device);
      await calls.clock.advance(2000);
      await calls.reply(1);
      expect(verdict.value).toBeUndefined();
      await calls.clock.advance(2000);
      await calls.reply(2, late);
      const counted = [devicesOf(quorum.answers), devicesOf(quorum.failures)];
      expect([verdict.value, ...counted]).toEqual(['indeterminate', '04', '23']);
    },
  );
});

describe('the order of a read', () => {
  const orderOf = (calls: Calls, prefersLocal = false) =>
    devicesOf(readOrder(calls.all, 1, 'row', { prefersLocal }));

  test('rotates, and puts last the devices that are being filled, suspect or slow', () => {
    const calls = new Calls({ devices: 5 });
    expect(orderOf(calls)).toBe('12340');
    const filling = Object.assign([...calls.all], { newcomers: 1 });
    expect(devicesOf(readOrder(filling, 1, 'row'))).toBe('12304');
    // The limits are three times these.
    for (const [device, ms] of [21, 20, 1, 1, 1].entries())
      calls.core.replica(device).latency.row.observe(ms);
    calls.silence(2);
    expect(orderOf(calls)).toBe('13402');
    expect(devicesOf(readOrder(calls.all, 0, 'row'))).toBe('13402');
  });

  test('puts distant devices last, the nearest of them first', () => {
    const calls = new Calls({ devices: 5 });
    for (const [device, ms] of [50, 50, 7, 6, 1].entries()) calls.place(device, ms);
    expect(orderOf(calls)).toBe('34210');
  });

  test('puts a local device first on request, unless it is busy', () => {
    const calls = new Calls({ devices: 3 });
    calls.make(1, { inFlight: 64 });
    expect(orderOf(calls, true)).toBe('120');
    calls.place(2, 1);
    expect([orderOf(calls), orderOf(calls, true)]).toEqual(['120', '012']);
  });
});

describe('a hedged read', () => {
  const start = (calls: Calls, more: Partial<HedgedRequest<number>> = {}) => {
    const { all: candidates, send, core } = calls;
    const request = { wheel: core.wheel, kind: 'row', candidates, needed: 2, send } as const;
    return watch(sendHedged({ ...request, ...more }));
  };

  test('asks one replica for the body, and replaces each that fails or is slow', async () => {
    const calls = new Calls({ devices: 8 });
    const late: number[] = [];
    const outcome = start(calls, { late: (device) => late.push(device) });
    await calls.reply(0, lost);
    expect(calls.sent).toBe('0*12*');
    await calls.clock.advance(30);
    expect(calls.sent).toBe('0*12*34*');
    for (const device of [3, 4, 1]) await calls.reply(device);
    await calls.reply(2, lost);
    const { enough, answers = [], failures = [], unused = [] } = outcome.value ?? {};
    const lists = [answers, failures, unused].map(devicesOf);
    expect([enough, ...lists, late]).toEqual([true, '34', '0', '567', [1]]);
  });

  test.each([
    ['blob', true, '0*'],
    ['blob', false, '0*1*'],
    ['row', true, '0*1*'],
  ] as const)(
    'of a %s on a busy disk (rotating: %s) first asks %s',
    async (kind, rotates, sent) => {
      const calls = new Calls({ devices: 3 });
      calls.make(0, { isHardDisk: () => rotates, hasAnsweredBlobWithin: () => true });
      start(calls, { kind, needed: 1, hedgeFloorMs: 200, candidates: calls.all.slice(0, 2) });
      await calls.clock.advance(8.5 * 200);
      expect(calls.sent).toBe(sent);
      await calls.clock.advance(250);
      expect(calls.sent).toBe('0*1*');
    },
  );

  test('waits only for hard disks that answer others, and are not much slower than the best', () => {
    const isAwaited = (answers: boolean, limitMs: number) => {
      const disk = { isHardDisk: () => true, hasAnsweredBlobWithin: () => answers };
      const replica = { ...disk, latency: { blob: { limitMs } } } as unknown as Replica;
      return isQueued([replica], { limitMs: 10, deferrals: 0 });
    };
    expect([isAwaited(true, 30), isAwaited(true, 31), isAwaited(false, 10)]).toEqual([
      true,
      false,
      false,
    ]);
  });

  test('ends when all have failed, or when its patience has', async () => {
    const calls = new Calls({ devices: 3 });
    const [patient, failing] = [start(calls, { patienceMs: 500 }), start(calls)];
    for (const device of [0, 1, 2]) await calls.reply(device, lost);
    expect([failing.value?.enough, patient.value]).toEqual([false, undefined]);
    await calls.clock.advance(600);
    expect(patient.value?.enough).toBe(false);
  });

  test('makes a slow replica suspect, but not one that is only distant', async () => {
    const calls = new Calls({ devices: 4 });
    calls.place(1, 20);
    calls.place(2, 20);
    for (const _ of [1, 2]) start(calls, { candidates: calls.all.slice(0, 3) });
    await calls.clock.advance(30);
    expect(devicesOf(calls.all.filter(({ suspect }) => suspect))).toBe('0');
  });

  test.each([true, false])(
    'leaves stragglers behind only after conclusive failures (%s)',
    async (isConclusive) => {
      const calls = new Calls({ devices: 4 });
      const outcome = start(calls, { hedgeFloorMs: 5000, isConclusive: () => isConclusive });
      await calls.reply(0, lost);
      await calls.clock.advance(2000);
      expect(outcome.value).toBeUndefined();
      await calls.reply(1, lost);
      await calls.clock.advance(2000);
      expect(devicesOf(outcome.value?.failures ?? [])).toBe(isConclusive ? '0123' : '');
    },
  );
});
