/** Structured logging with pino. Each module gets a child logger with its name. */
import * as fs from 'node:fs';
import { type Logger as PinoLogger, pino } from 'pino';
import { systemClock } from './clock.ts';
import { messageOf } from './failure.ts';

export type Logger = PinoLogger;

export const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'silent'] as const;
export type LogLevel = (typeof logLevels)[number];

// These fields are redacted at the top level, one level deep, and in headers.
const secretPaths = ['password', 'secret', 'secretKey', 'token', 'key', 'authorization'].flatMap(
  (name) => [name, `*.${name}`, `headers["x-auth-${name}"]`],
);

export interface LogOptions {
  readonly level: LogLevel;
  /** A file path, or undefined for standard output. */
  readonly file?: string;
  /** At this size the file replaces `FILE.1`, so the log takes at most twice as much. */
  readonly fileBytesMax?: number;
}

const fileBytesMaxDefault = 64 * 1024 * 1024;
const checkEveryMs = 1_000;

export function createLogger(options: LogOptions): Logger {
  const redact = { paths: secretPaths, censor: '[cut]' };
  const settings = {
    level: options.level,
    redact,
    base: null,
    timestamp: pino.stdTimeFunctions.isoTime,
  };
  if (options.file === undefined) return pino(settings);
  return pino(settings, boundedFile(options.file, options.fileBytesMax ?? fileBytesMaxDefault));
}

/** Another process may append to the same file, and may be the one that renames it. */
function boundedFile(file: string, bytesMax: number) {
  const into = pino.destination({ dest: file, sync: false, mkdir: true, append: true });
  const stat = () => fs.statSync(file, { throwIfNoEntry: false });
  let known = stat();
  let bytes = known?.size ?? 0;
  let checkedMs = systemClock.monotonicMs();
  into.on('ready', () => {
    known = stat();
  });
  const check = () => {
    checkedMs = systemClock.monotonicMs();
    const now = stat();
    // There is nothing to rotate before the file is open.
    if (known === undefined) return;
    if (now?.ino !== known.ino) return reopen();
    bytes = Math.max(bytes, now.size);
    if (bytes >= bytesMax) rotate();
  };
  const reopen = () => {
    known = undefined;
    bytes = 0;
    into.reopen();
  };
  const rotate = () => {
    bytes = 0;
    try {
      fs.renameSync(file, `${file}.1`);
      reopen();
    } catch (error) {
      // The caller cannot handle this error. The file keeps growing, and rotation is retried.
      into.write(
        `${JSON.stringify({ level: 40, msg: `log rotation failed: ${messageOf(error)}` })}\n`,
      );
    }
  };
  return {
    write: (line: string) => {
      if (bytes >= bytesMax || systemClock.monotonicMs() - checkedMs > checkEveryMs) check();
      bytes += Buffer.byteLength(line);
      into.write(line);
    },
    flush: (done?: (error?: Error) => void) => into.flush(done),
    flushSync: () => into.flushSync(),
  };
}

export const silentLogger: Logger = pino({ level: 'silent' });
