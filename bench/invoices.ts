/**
 * Checks the invoice of a random month against a naive calculation, to the cent and the
 * microsecond: `node bench/invoices.ts [SERVERS] [SEED] [SPANS]`. Then measures the cost of
 * accounting, and of an invoice with SPANS spans in one project.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { BillingCore, billingMigrations } from '../cloud/billing/index.ts';
import { csvOf } from '../cloud/billing/invoices/csv.ts';
import { computeInvoice, issue } from '../cloud/billing/invoices/issue.ts';
import {
  expectedInvoice,
  pricesOf,
  simulateMonth,
} from '../cloud/billing/testing/simulated-month.ts';
import {
  defaultsOf,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
  threadPool,
} from '../common/index.ts';
import { openState, type State, stateSettings } from '../core/state/index.ts';
import { listUsage, type UsageSpan, usageMigrations } from '../core/usage/index.ts';

const servers = Number(process.argv[2] ?? 10_000);
const seed = Number(process.argv[3] ?? 1);
const spans = Number(process.argv[4] ?? 10_000);
const at = (day: string) => Date.parse(`${day}T00:00:00Z`) * 1_000;
const month = { fromUs: at('2026-03-01'), toUs: at('2026-04-01') };
const changeUs = at('2026-03-11');
const cents = [13, 17] as const;
const projects = Array.from({ length: 20 }, (_, one) => `project-${one}`);

const clock = Object.assign(Object.create(systemClock), { nowUs: () => at('2026-04-20') });
const folder = mkdtempSync(join(tmpdir(), 'pileus-invoices-'));
let state: State | undefined;
async function restart(): Promise<State> {
  await state?.close();
  state = await openState({
    path: join(folder, 'state.sqlite'),
    settings: defaultsOf(stateSettings),
    disk: systemDisk,
    clock,
    log: silentLogger,
    migrations: [usageMigrations, billingMigrations],
  });
  return state;
}

const cpuMs = (since?: NodeJS.CpuUsage) => {
  const { user, system } = process.cpuUsage(since);
  return (user + system) / 1_000;
};

const lived = await simulateMonth({ servers, projects, month, seed, restart });
const last = await restart();

const line = (id: string, project: string, details: object, from: number, to?: number) =>
  JSON.stringify([id, project, Object.entries(details).sort(), from, to]);
const recorded: string[] = [];
for (let after: UsageSpan | undefined; ; ) {
  const query = { fromUs: 0, toUs: Number.MAX_SAFE_INTEGER, limit: 5_000 };
  const page = await listUsage(last.db, { ...query, ...(after && { after }) });
  for (const span of page)
    recorded.push(line(span.resourceId, span.projectId, span.facts, span.fromUs, span.toUs));
  after = page.at(-1);
  if (page.length < 5_000) break;
}
const expected = lived.map((one) => line(one.id, one.projectId, one.facts, one.fromUs, one.toUs));
const isSame = recorded.sort().join('\n') === expected.sort().join('\n');
console.log(
  `${recorded.length} spans of ${servers} servers: ${isSame ? 'equal to the µs' : 'WRONG'}`,
);

const core = new BillingCore({
  state: last,
  clock,
  random: systemRandom,
  log: silentLogger,
  pool: threadPool,
  events: { emit: async () => undefined },
});
for (const [version, text] of [
  pricesOf('2026-01-01', cents[0]),
  pricesOf('2026-03-11', cents[1]),
].entries())
  await core.change((tx) =>
    tx
      .insertInto('billing_price_book')
      .values({ version: version + 1, text, created_at_us: 0, valid_from_us: version })
      .execute(),
  );
let wrong = isSame ? 0 : 1;
let sum = 0n;
for (const project of projects) {
  const row = await issue(core, project, '2026-03');
  const { content, terms } = await computeInvoice(core, row);
  const amounts = csvOf(content, terms, row.number)
    .trimEnd()
    .split('\r\n')
    .slice(1)
    .map((text) => BigInt(text.split(',').at(-2)?.replace('.', '') ?? ''));
  const own = lived.filter(({ projectId }) => projectId === project);
  const right = expectedInvoice(own, month, { changeUs, cents });
  sum += right.at(-1) ?? 0n;
  if (amounts.join() === right.join()) continue;
  wrong++;
  console.log(`${project}: invoiced ${amounts.join(' ')}, owed ${right.join(' ')}`);
}
console.log(`${projects.length} invoices over ${sum} cents: ${wrong === 0 ? 'equal' : 'WRONG'}`);

const before = process.cpuUsage();
await core.costs({ projectId: undefined, ...month });
const ms = cpuMs(before);
console.log(
  `${ms.toFixed(0)} ms of CPU for all spans, ${((ms / recorded.length) * 1e4).toFixed(0)} ms for 10,000`,
);

const hourUs = 3_600_000_000;
const spansAtOnce = 500;
for (let from = 0; from < spans; from += spansAtOnce)
  await last.transaction((tx) =>
    tx
      .$extendTables<{ usage_span: Record<string, string | number> }>()
      .insertInto('usage_span')
      .values(
        Array.from({ length: Math.min(spansAtOnce, spans - from) }, (_, next) => ({
          kind: 'server',
          resource_id: `large-${from + next}`,
          project_id: 'large',
          facts: '{"disk_gib":20,"memory_mib":2048,"state":"running","vcpus":2}',
          from_us: month.fromUs + next * hourUs,
          to_us: month.fromUs + (next + 9) * hourUs,
        })),
      )
      .execute(),
  );
const issuing = process.cpuUsage();
await issue(core, 'large', '2026-03');
console.log(`${cpuMs(issuing).toFixed(0)} ms of CPU for an invoice over ${spans} spans`);
await last.close();
rmSync(folder, { recursive: true });
process.exit(wrong === 0 ? 0 : 1);
