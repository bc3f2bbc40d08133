/** Copies new warnings and errors of a log to a descriptor, for `docker logs` and the journal. */
import * as fs from 'node:fs';
import type { Clock } from '#common/clock';
import { messageOf } from '#common/failure';
import { levels, parseEntry, renderEntry } from './log-entries.ts';
import { LogReader } from './log-reader.ts';

const everyMs = 1000;
const linesMax = 200;

/**
 * A reader that stalls does not hold up the cloud: the reader misses lines, which stay in the file.
 */
export function echoLog(path: string, descriptor: number, clock: Clock): void {
  const reader = new LogReader(path, `${path}.1`);
  reader.seekLast(0, () => true);
  let isWriting = false;
  const step = () => {
    const lines: string[] = [];
    try {
      for (const line of reader.read()) {
        const isWanted = Number(/^\{"level":(\d+)/.exec(line)?.[1]) >= levels.warn;
        if (isWanted && lines.length < linesMax) lines.push(`${renderEntry(parseEntry(line))}\n`);
      }
    } catch (error) {
      lines.push(`Cannot read ${path}: ${messageOf(error)}\n`);
    }
    if (lines.length > 0 && !isWriting) {
      isWriting = true;
      fs.write(descriptor, lines.join(''), () => {
        isWriting = false;
      });
    }
    clock.after(everyMs, step);
  };
  clock.after(everyMs, step);
}
