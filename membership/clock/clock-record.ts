/** `clock.json`: the last time that this machine trusted (docs/formats/clock-record.md). */
import { ifThere, type Logger } from '#common';
import type { DataFolder } from '../folder/data-folder.ts';
import type { ClockRecord } from './timekeeper.ts';

const formatVersion = 1;
const fields: Readonly<Record<keyof ClockRecord, string>> = {
  bootId: 'string',
  uptimeUs: 'number',
  wallUs: 'number',
  timeUs: 'number',
  isExact: 'boolean',
  isSteady: 'boolean',
  confirmations: 'number',
};

export const encodeClockRecord = (record: ClockRecord): string =>
  `${JSON.stringify({ formatVersion, ...record }, null, 2)}\n`;

export function decodeClockRecord(text: string): ClockRecord {
  const { formatVersion: version, ...record } = JSON.parse(text);
  const isWhole = Object.entries(fields).every(([name, type]) => typeof record[name] === type);
  if (version !== formatVersion || !isWhole) throw new Error('unknown format');
  return record;
}

/** A damaged record does not keep the machine from starting. It counts as a very old record. */
export function loadClockRecord(folder: DataFolder, log: Logger): ClockRecord | undefined {
  try {
    return ifThere(() =>
      decodeClockRecord(folder.files.readFileSync(folder.path('clock.json'), 'utf8')),
    );
  } catch (err) {
    log.warn({ err }, 'clock.json is unreadable, so the time is not confirmed');
    const times = { uptimeUs: 0, wallUs: 0, timeUs: 0 };
    return { bootId: '', ...times, isExact: false, isSteady: false, confirmations: 0 };
  }
}

/** Asynchronous, so that a slow disk does not stall requests. A crash may leave the old record. */
export async function saveClockRecord(folder: DataFolder, record: ClockRecord): Promise<void> {
  const path = folder.path('clock.json');
  const options = { mode: 0o600, flush: true };
  await folder.files.promises.writeFile(`${path}.new`, encodeClockRecord(record), options);
  await folder.files.promises.rename(`${path}.new`, path);
}
