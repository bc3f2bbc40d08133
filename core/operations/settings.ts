/** Settings of the operation executor. */

import { declareSettings, type SettingsOf } from '#common';
import { parseUrl } from '#common/input/urls';
import { lenient } from '#common/setting-parsers';

/** The client also takes `HOST:PORT` and the path of a socket. */
function parseRedisUrl(text: string, doubt: (cause: string) => void): string {
  if (text.includes('://')) lenient((url) => parseUrl(url, ['redis', 'rediss']))(text, doubt);
  return text;
}

export const operationSettings = declareSettings({
  inFlightMax: {
    type: 'integer',
    default: 24,
    min: 1,
    max: 1_000,
    about:
      'Concurrent operations per process, excluding alarm actions and image imports. One project can use three quarters.',
  },
  callsInFlightMax: {
    type: 'integer',
    default: 128,
    min: 1,
    max: 1_000,
    about: 'Concurrent alarm actions per process. One project can use three quarters.',
  },
  importsInFlightMax: {
    type: 'integer',
    default: 24,
    min: 1,
    max: 1_000,
    about: 'Concurrent image imports per process. One project can use three quarters.',
  },
  activeMax: {
    type: 'integer',
    default: 20_000,
    min: 1,
    max: 10_000_000,
    about:
      'Maximum number of unfinished operations in the cloud; further requests get 503. One project can use three quarters.',
  },
  callsActiveMax: {
    type: 'integer',
    default: 4_000,
    min: 1,
    max: 10_000_000,
    about:
      'Alarm actions that may wait for delivery in the whole cloud. One project can use three quarters.',
  },
  leaseMs: {
    type: 'integer',
    default: 15_000,
    min: 200,
    max: 600_000,
    about:
      "Length of a control plane's lease on an operation. Another control plane takes over when it expires.",
  },
  pollMs: {
    type: 'integer',
    default: 1_000,
    min: 10,
    max: 60_000,
    about: 'Interval at which a control plane polls for due operations.',
  },
  retryMs: {
    type: 'integer',
    default: 500,
    min: 1,
    max: 600_000,
    about: 'Delay before the first retry of a step; it doubles with each retry.',
  },
  retryMsMax: {
    type: 'integer',
    default: 60_000,
    min: 1,
    max: 3_600_000,
    about: 'Maximum backoff between retries of a step.',
  },
  keepDays: {
    type: 'integer',
    default: 30,
    min: 1,
    max: 3_650,
    about: 'Retention of finished operations, in days.',
  },
  redisUrl: {
    type: 'text',
    default: '',
    parse: parseRedisUrl,
    about:
      'A redis:// URL through which control planes notify each other of new operations. If empty, each polls every `pollMs`.',
  },
});

export type OperationSettings = SettingsOf<typeof operationSettings>;
