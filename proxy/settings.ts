/** Settings that S3 and Swift share. */
import { declareSettings, type SettingsOf } from '#common';
import { objectSettings } from '#objects';

export const proxySettings = declareSettings({
  ...objectSettings,
  authCacheMs: {
    type: 'integer',
    default: 10_000,
    min: 0,
    max: 300_000,
    about: 'Time for which a validated token is cached.',
  },
  authCacheMax: {
    type: 'integer',
    default: 10_000,
    min: 1,
    max: 1_000_000,
    about: 'Maximum number of cached token validations.',
  },
  requestsInFlightMax: {
    type: 'integer',
    default: 1_400,
    min: 1,
    max: 100_000,
    about:
      'Number of concurrent requests beyond which a project gets 503, unless it has at most an eighth of them. At twice the number, every request does.',
  },
  httpWorkers: {
    type: 'integer',
    default: -1,
    min: -1,
    max: 64,
    about:
      'While `cloud.workers` is 0, the maximum number of workers besides the main thread; −1 for no limit. Prefer `cloud.workers`.',
  },
  httpWorkersMin: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 64,
    about:
      'Workers besides the main thread that serve even without load. `cloud.workers` limits it.',
  },
  headerBytesMax: {
    type: 'integer',
    default: 32_768,
    min: 8_192,
    max: 262_144,
    about: 'Maximum total size of the headers of a request.',
  },
  headerCountMax: {
    type: 'integer',
    default: 200,
    min: 32,
    max: 2_000,
    about: 'Maximum number of headers in a request.',
  },
  headersTimeoutMs: {
    type: 'integer',
    default: 60_000,
    min: 1_000,
    max: 600_000,
    about: 'How long a client may take to send its request line and headers.',
  },
  bodyIdleMs: {
    type: 'integer',
    default: 60_000,
    min: 100,
    max: 600_000,
    about: 'How long a client may pause while it sends a body.',
  },
  sendIdleMs: {
    type: 'integer',
    default: 60_000,
    min: 100,
    max: 600_000,
    about: 'How long a client may pause while it receives a body.',
  },
  keepAliveMs: {
    type: 'integer',
    default: 65_000,
    min: 1_000,
    max: 600_000,
    about: 'How long an idle connection is kept open.',
  },
  closeMs: {
    type: 'integer',
    default: 10_000,
    min: 0,
    max: 600_000,
    about: 'How long requests in flight may take to finish when the server closes.',
  },
  slowRequestMs: {
    type: 'integer',
    default: 5_000,
    min: 1,
    max: 3_600_000,
    about: 'Requests slower than this are logged at level info, all others at debug.',
  },
  requestLogBytesMax: {
    type: 'integer',
    default: 512 * 1024 ** 2,
    min: 0,
    max: 1024 ** 4,
    about:
      "The size of each machine's request log, which also takes at most 2% of its file system. 0 turns the log off.",
  },
  requestLogKeepMs: {
    type: 'integer',
    default: 30 * 86_400_000,
    min: 3_600_000,
    max: 3_650 * 86_400_000,
    about: 'How long the request log keeps a record, if its size allows.',
  },
  tokenLifeSeconds: {
    type: 'integer',
    default: 86_400,
    min: 60,
    max: 31_536_000,
    about: 'Upper bound of `X-Auth-Token-Expires` in responses to the Swift v1 login.',
  },
});

export type ProxySettings = SettingsOf<typeof proxySettings>;
