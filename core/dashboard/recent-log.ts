/** The latest messages of this machine's log, without their other fields. */
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import type { Disk } from '#common';

const levels = { info: 30, warn: 40, error: 50 } as const;
type Level = keyof typeof levels;

export interface LogEntry {
  readonly time: string;
  readonly level: Level;
  readonly message: string;
}

const tailBytes = 1024 * 1024;
const entriesMax = 500;

const Line = Type.Object({
  level: Type.Number(),
  time: Type.String(),
  msg: Type.String(),
  err: Type.Optional(Type.Unknown()),
});
const Cause = Type.Object({ message: Type.String() });

/** Newest first. */
export async function readRecentLog(disk: Disk, path: string, least: Level): Promise<LogEntry[]> {
  if (!(await disk.exists(path))) return [];
  const file = await disk.open(path, 'read');
  try {
    const size = await file.size();
    const tail = Buffer.alloc(Math.min(size, tailBytes));
    const length = await file.read(tail, size - tail.length);
    const entries: LogEntry[] = [];
    for (const text of tail.toString('utf8', 0, length).split('\n').reverse()) {
      const entry = parseEntry(text);
      if (entry && levels[entry.level] >= levels[least] && entries.push(entry) === entriesMax)
        break;
    }
    return entries;
  } finally {
    await file.close();
  }
}

function parseEntry(text: string): LogEntry | undefined {
  let line: unknown;
  try {
    line = JSON.parse(text);
  } catch {
    // The tail begins within a line, and a crash may have cut other lines short.
    return undefined;
  }
  if (!Value.Check(Line, line)) return undefined;
  const { level: number, time, msg, err } = line;
  const level = (['error', 'warn', 'info'] as const).find((name) => number >= levels[name]);
  const cause = Value.Check(Cause, err) && !msg.includes(err.message) ? `: ${err.message}` : '';
  return level && { time, level, message: msg + cause };
}
