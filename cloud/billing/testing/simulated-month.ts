/**
 * Simulates a random month of servers twice: through usage records, with crashes, retries and clock
 * jumps, and in a simple model whose costs are computed independently.
 */

import { seededRandom } from '#common';
import type { State } from '#core/state';
import { endUsage, setUsage } from '#core/usage';
import type { Period } from '../money/charge.ts';

export interface ModelSpan {
  readonly id: string;
  readonly projectId: string;
  readonly facts: Facts;
  readonly fromUs: number;
  readonly toUs: number | undefined;
}

interface Facts {
  readonly vcpus: number;
  readonly memory_mib: number;
  readonly disk_gib: number;
  readonly state: string;
}

export interface SimulatedMonthOptions {
  readonly servers: number;
  readonly projects: readonly string[];
  readonly month: Period;
  readonly seed: number;
  restart(): Promise<State>;
}

interface Change {
  readonly id: string;
  readonly projectId: string;
  readonly atUs: number;
  /** Undefined when the server is deleted. */
  readonly facts: Facts | undefined;
}

const dayUs = 86_400_000_000;
const changesAtOnce = 50;
const killed = new Error('killed');
const states = ['running', 'running', 'stopped', 'shelved'];

export async function simulateMonth(options: SimulatedMonthOptions): Promise<readonly ModelSpan[]> {
  const random = seededRandom(options.seed);
  const changes = changesOf(options, random);
  const open = new Map<string, ModelSpan>();
  const lived: ModelSpan[] = [];
  let state = await options.restart();
  let clockIsAheadUs = 0;
  for (let at = 0; at < changes.length; at += changesAtOnce) {
    // Up to ten minutes ahead of the true time, or behind it.
    if (random.below(10) === 0) clockIsAheadUs = random.below(1_200_000_000) - 600_000_000;
    if (random.below(200) === 0) state = await options.restart();
    const some = changes.slice(at, at + changesAtOnce);
    const apply = (lateUs: number) =>
      some.map((one) => ({ ...one, atUs: one.atUs + clockIsAheadUs + lateUs }));
    const write = (all: readonly Change[], dies: boolean) =>
      state.transaction(async (tx) => {
        for (const { id, projectId, facts, atUs } of all) {
          const server = { kind: 'server', id, projectId } as const;
          if (facts === undefined) await endUsage(tx, server, atUs);
          else await setUsage(tx, server, { ...facts }, atUs);
        }
        if (dies) throw killed;
      });
    let lateUs = 0;
    while (random.below(12) === 0) {
      await write(apply(lateUs), true).catch(ifKilled);
      lateUs += 1 + random.below(5_000_000);
    }
    const done = apply(lateUs);
    await write(done, false);
    for (const change of done) live(change, open, lived);
    // A response was lost, so the last request is retried.
    const last = done.at(-1);
    if (last !== undefined && random.below(12) === 0)
      await write([{ ...last, atUs: last.atUs + 7 }], false);
  }
  return [...lived, ...open.values()];
}

function ifKilled(error: unknown): void {
  if (error !== killed) throw error;
}

/** A span never ends before it began, even if the clock was set back. */
function live(
  { id, projectId, facts, atUs }: Change,
  open: Map<string, ModelSpan>,
  lived: ModelSpan[],
) {
  const before = open.get(id);
  if (before !== undefined && JSON.stringify(before.facts) === JSON.stringify(facts)) return;
  const fromUs = Math.max(atUs, before?.fromUs ?? 0);
  if (before !== undefined && fromUs > before.fromUs) lived.push({ ...before, toUs: fromUs });
  if (facts === undefined) open.delete(id);
  else open.set(id, { id, projectId, facts, fromUs, toUs: undefined });
}

function changesOf(
  { servers, projects, month }: SimulatedMonthOptions,
  random: ReturnType<typeof seededRandom>,
): readonly Change[] {
  const changes: Change[] = [];
  for (let server = 0; server < servers; server++) {
    const id = `server-${server}`;
    const projectId = projects[random.below(projects.length)] ?? '';
    let atUs = month.fromUs - 5 * dayUs + random.below(35 * 86_400) * 1_000_000 + random.below(1e6);
    while (atUs < month.toUs + dayUs) {
      const vcpus = 1 + random.below(8);
      const facts = {
        vcpus,
        memory_mib: vcpus * 1_536,
        disk_gib: 10 * (1 + random.below(5)),
        state: states[random.below(states.length)] ?? '',
      };
      changes.push({ id, projectId, atUs, facts });
      atUs += 1 + random.below(9 * 86_400) * 1_000_000 + random.below(1e6);
      if (random.below(4) > 0) continue;
      changes.push({ id, projectId, atUs, facts: undefined });
      break;
    }
  }
  return changes.sort((a, b) => a.atUs - b.atUs);
}

export const pricesOf = (validFrom: string, cents: number): string => `
currency: EUR
valid_from: ${validFrom}
tax: 22
lines:
  - { name: Processors, kind: server, when: { state: running }, unit: vCPU, quantity: vcpus, price: 0.0${cents}, per: hour }
  - { name: Memory, kind: server, when: { state: running }, unit: GiB, quantity: memory_mib / 1024, price: 0.004, per: hour }
  - { name: Disks, kind: server, unit: GiB, quantity: disk_gib, price: 0.05, per: month }
`;

/** The expected invoice of a project, in cents: each line, the tax and the total. */
export function expectedInvoice(
  lived: readonly ModelSpan[],
  { fromUs, toUs }: Period,
  { changeUs, cents }: { readonly changeUs: number; readonly cents: readonly [number, number] },
): readonly bigint[] {
  const hourUs = 3_600_000_000n;
  const monthUs = BigInt(toUs - fromUs);
  const lines = [
    { from: fromUs, to: changeUs, price: cents[0] },
    { from: changeUs, to: toUs, price: cents[1] },
  ].flatMap(({ from, to, price }) => {
    let [processors, memory, disks, ran, was] = [0n, 0n, 0n, 0n, 0n];
    for (const { facts, ...span } of lived) {
      const us = BigInt(Math.max(0, Math.min(span.toUs ?? to, to) - Math.max(span.fromUs, from)));
      was += us;
      disks += us * BigInt(facts.disk_gib);
      if (facts.state !== 'running') continue;
      ran += us;
      processors += us * BigInt(facts.vcpus);
      memory += us * BigInt(facts.memory_mib);
    }
    return [
      ...(ran === 0n
        ? []
        : [
            rounded(processors * BigInt(price), hourUs * 10n),
            rounded(memory * 4n, hourUs * 10n * 1_024n),
          ]),
      ...(was === 0n ? [] : [rounded(disks * 5n, monthUs)]),
    ];
  });
  const net = lines.reduce((sum, one) => sum + one, 0n);
  const tax = rounded(net * 22n, 100n);
  return [...lines, tax, net + tax];
}

const rounded = (above: bigint, below: bigint): bigint => (above * 2n + below) / (below * 2n);
