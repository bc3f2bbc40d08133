/** Structured logging with pino. Each module gets a child logger with its name. */
import { type Logger as PinoLogger, pino } from 'pino';
import { messageOf } from './failure.ts';
import { LogFile } from './work/log-file.ts';
import type { WorkHealth } from './work/work-health.ts';

export type Logger = PinoLogger;

export const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'silent'] as const;
export type LogLevel = (typeof logLevels)[number];

// These fields are redacted at the top level, one level deep, and in headers.
const secretPaths = ['password', 'secret', 'secretKey', 'token', 'key', 'authorization'].flatMap(
  (name) => [name, `*.${name}`, `headers["x-auth-${name}"]`],
);

export interface LogOptions {
  readonly level: LogLevel;
  /** A file path. The default is `stream`, or else standard output. */
  readonly file?: string;
  readonly stream?: { write(line: string): void };
  /** At this size the file replaces `FILE.1`, so the log takes at most twice as much. */
  readonly fileBytesMax?: number;
  /** Where a failure to write `file` is reported. */
  readonly health?: WorkHealth;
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
    serializers: { err: serializeError },
    mixin: (_fields: object, _level: number, from: Logger) => bindings.get(from) ?? {},
    mixinMergeStrategy: mergeFields,
  };
  const file =
    options.file === undefined
      ? undefined
      : new LogFile({
          path: options.file,
          bytesMax: options.fileBytesMax ?? fileBytesMaxDefault,
          onWrite: (error) =>
            error === undefined
              ? options.health?.succeeded(work)
              : options.health?.failed(work, error),
        });
  return withMergedBindings(pino(settings, file ?? options.stream));
}

/** pino lists the errors of an `AggregateError`, but not the two of a failed clean-up. */
const serializeError = (error: Error) =>
  pino.stdSerializers.err(
    error instanceof SuppressedError
      ? new AggregateError([error.suppressed, error.error], messageOf(error))
      : error,
  );

/** pino concatenates the fields of a logger's ancestors, which would repeat a key. */
const bindings = new WeakMap<Logger, object>();

function withMergedBindings(root: Logger): Logger {
  const { child } = root;
  // Children inherit from their parent, so they get this method too.
  return Object.assign(root, {
    child(this: Logger, added: object, options?: object): Logger {
      const made: Logger = Reflect.apply(child, this, [{}, options]);
      bindings.set(made, mergeFields(added, bindings.get(this) ?? {}));
      return made;
    },
  });
}

/** pino writes these keys itself. */
const ownKeys = new Set(['level', 'time', 'msg']);

/** The later value of a key wins, as it did for a reader that parsed a line with both. */
function mergeFields(later: object, earlier: object): object {
  const merged: Record<string, unknown> = { ...earlier };
  for (const [key, value] of Object.entries(later))
    if (value !== undefined) merged[ownKeys.has(key) ? `${key}_` : key] = value;
  return merged;
}

export const silentLogger: Logger = pino({ level: 'silent' });
