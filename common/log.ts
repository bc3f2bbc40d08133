/** Structured logging with pino. Each module gets a child logger with its name. */
import { type Logger as PinoLogger, pino } from 'pino';
import { LogFile } from './work/log-file.ts';
import { reportFailure, reportSuccess } from './work/work-health.ts';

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
const work = { name: 'logging' };

export function createLogger(options: LogOptions): Logger {
  const redact = { paths: secretPaths, censor: '[cut]' };
  const settings = {
    level: options.level,
    redact,
    base: null,
    timestamp: pino.stdTimeFunctions.isoTime,
  };
  if (options.file === undefined) return pino(settings);
  const file = new LogFile({
    path: options.file,
    bytesMax: options.fileBytesMax ?? fileBytesMaxDefault,
    onWrite: (error) =>
      error === undefined ? reportSuccess(log, work) : reportFailure(log, work, error),
  });
  const log: Logger = pino(settings, file);
  return log;
}

export const silentLogger: Logger = pino({ level: 'silent' });
