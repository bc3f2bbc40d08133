/** Writes inventories daily, weekly and when they are configured, one file per visit. */

import { hash } from 'node:crypto';
import { isInFuture, type Logger, type WorkObservers } from '#common';
import {
  type Container,
  indexedContainers,
  isAtHome,
  type RecurringWalker,
  walkBuckets,
} from '#objects';
import {
  type Inventory,
  inventoriesOf,
  inventoryField,
  parseInventory,
} from '../config/inventory.ts';
import { parseStoredXml } from '../xml/parse.ts';
import {
  continueReport,
  IncompleteReport,
  newReport,
  type Report,
  type ReportContext,
} from './report.ts';

export const inventoryDuty = 'inventory';

const dayMs = 86_400_000;

export function inventoryWork(
  context: ReportContext & { readonly log: Logger; readonly observers: WorkObservers },
  everyMs = 60_000,
): RecurringWalker {
  const { workIndex } = context.objects;
  return walkBuckets(context, {
    name: 'inventory',
    dependsOnProject: true,
    remedy: "correct the bucket's inventory configuration or its destination bucket",
    everyMs,
    buckets: (after) => indexedContainers(workIndex, inventoryDuty, after),
    onMissing: (bucket) => workIndex.drop(inventoryDuty, bucket),
    // Each report has a position of its own, which goes with its files.
    visitPage: async ({ container }) => ((await visit(context, container)) ? undefined : []),
  });
}

/** False while the bucket has an inventory that is not finished. */
async function visit(context: ReportContext, source: Container): Promise<boolean> {
  const { objects } = context;
  const all = Object.values(inventoriesOf(source.system[inventoryField]));
  if (all.length === 0) await objects.workIndex.drop(inventoryDuty, source);
  if (!isAtHome(source)) return true;
  for (const inner of all) {
    const inventory = parseInventory(parseStoredXml(inner));
    const note = `inventory ${source.id} ${inventory.id}`;
    const [written, last] = ((await objects.workIndex.readCursor(note)) ?? '').split(' ');
    const nowMs = context.clock.earliestUs() / 1000;
    const everyMs = inventory.frequency === 'Daily' ? dayMs : 7 * dayMs;
    const lastMs = isInFuture(context.clock, Number(last) * 1000) ? 0 : Number(last ?? 0);
    const isDue = Math.floor(lastMs / everyMs) < Math.floor(nowMs / everyMs);
    // A changed configuration is written at once.
    const mark = hash('md5', inner);
    if (!inventory.enabled || (!isDue && written === mark)) continue;
    if (!(await writeFile(context, { source, inventory, mark }))) return false;
    await objects.workIndex.writeCursor(note, `${mark} ${nowMs}`);
  }
  return true;
}

/**
 * Continues the stored report of this configuration, or begins a report. True when the report is
 * finished.
 */
async function writeFile(
  context: ReportContext,
  { source, inventory, mark }: { source: Container; inventory: Inventory; mark: string },
): Promise<boolean> {
  const { workIndex } = context.objects;
  const note = `inventory-report ${source.id} ${inventory.id}`;
  const stored = (await workIndex.readCursor(note)) ?? '';
  const report = parseReport(stored, mark) ?? newReport(context);
  const next = await continueReport(context, { source, inventory, report }).catch(
    async (error: unknown) => {
      if (error instanceof IncompleteReport) await workIndex.writeCursor(note, '');
      throw error;
    },
  );
  if (next !== undefined) await workIndex.writeCursor(note, encodeReport(next, mark));
  else if (stored !== '') await workIndex.writeCursor(note, '');
  return next === undefined;
}

function parseReport(text: string, mark: string): Report | undefined {
  const parsed: unknown = JSON.parse(text || 'null');
  if (!Array.isArray(parsed) || parsed[0] !== mark) return undefined;
  const [, id = '', startedMs, files, nameMarker = '', versionMarker = ''] = parsed.map(String);
  const after = { nameMarker, versionMarker };
  return { id, startedMs: Number(startedMs), files: Number(files), after };
}

function encodeReport({ id, startedMs, files, after }: Report, mark: string): string {
  return JSON.stringify([mark, id, startedMs, files, after?.nameMarker, after?.versionMarker]);
}
