/** Reads the health of a drive with `smartctl` (smartmontools 7 or later). */

import { promises as fs } from 'node:fs';
import { join } from 'node:path';
import { tryParseJson } from '#common';
import { operatorPath } from '#common/system/environment';
import { tryTool } from '#common/system/tools';
import type { Drive, SmartStatus } from '#wire';
import { ifReadable } from './block-devices.ts';

const timeoutMs = 30_000;

export async function findSmartctl(): Promise<string | undefined> {
  const folders = operatorPath().split(':');
  for (const folder of new Set(folders.filter((one) => one.startsWith('/')))) {
    const path = join(folder, 'smartctl');
    if (await ifReadable(fs.access(path, fs.constants.X_OK).then(() => true))) return path;
  }
  return undefined;
}

/**
 * Leaves a drive in standby alone. Resolves only when the program has ended, which on a hung drive
 * may be long after it was killed, so that a caller's checks cannot pile up.
 */
export async function runSmartctl(program: string, { path }: Drive): Promise<string> {
  const flags = ['--json', '--nocheck=standby', '--info', '--health', '--attributes'];
  // The exit status is a bit mask of problems, which the output has too.
  return (await tryTool([program, ...flags, path], { timeoutMs, isBackground: true })).stdout;
}

/** A report without a verdict, as from a drive in standby, leaves the last verdict in place. */
export function withSmart(drive: Drive, output: string, checkedUs: number): Drive {
  // Older versions print no JSON, and a killed run leaves half a document.
  const report = tryParseJson(output);
  const passed = at(report, 'smart_status', 'passed');
  if (typeof passed !== 'boolean') return drive;
  const table = at(report, 'ata_smart_attributes', 'table');
  const attribute = (id: number) =>
    at(
      Array.isArray(table) ? table.find((one) => at(one, 'id') === id) : undefined,
      'raw',
      'value',
    );
  const nvme = (name: string) => at(report, 'nvme_smart_health_information_log', name);
  const scsiErrors = at(report, 'scsi_error_counter_log', 'read', 'total_uncorrected_errors');
  const numbers: Record<Exclude<keyof SmartStatus, 'passed' | 'checkedUs'>, unknown> = {
    temperatureCelsius: at(report, 'temperature', 'current'),
    powerOnHours: at(report, 'power_on_time', 'hours'),
    reallocatedSectors: attribute(5) ?? at(report, 'scsi_grown_defect_list'),
    pendingSectors: attribute(197),
    mediaErrors: attribute(198) ?? nvme('media_errors') ?? scsiErrors,
    usedPercent: nvme('percentage_used') ?? at(report, 'endurance_used', 'current_percent'),
  };
  const known = Object.entries(numbers).filter(([, value]) => isCount(value));
  const [model, serial] = [at(report, 'model_name'), at(report, 'serial_number')];
  return {
    ...(typeof serial === 'string' && { serial }),
    ...drive,
    // sysfs cuts the model of an ATA drive to 16 characters.
    ...(typeof model === 'string' && { model }),
    smart: { passed, checkedUs, ...Object.fromEntries(known) },
  };
}

const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && Number(value) >= 0;

function at(document: unknown, ...path: readonly string[]): unknown {
  return path.reduce<unknown>(
    (value, key) =>
      typeof value === 'object' && value !== null ? Reflect.get(value, key) : undefined,
    document,
  );
}
