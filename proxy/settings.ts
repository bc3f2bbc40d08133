/** Settings of the object front door. */
import { declareSettings, type SettingsOf } from '#common';
import { objectSettings } from '#objects';

export const proxySettings = declareSettings({
  ...objectSettings,
  authCacheMs: {
    type: 'integer',
    default: 10_000,
    min: 0,
    max: 300_000,
    about: 'For how long a validated token is believed without asking identity again.',
  },
  authCacheMax: {
    type: 'integer',
    default: 10_000,
    min: 1,
    max: 1_000_000,
    about: 'How many validated tokens are remembered.',
  },
  requestsInFlightMax: {
    type: 'integer',
    default: 1_400,
    min: 1,
    max: 100_000,
    about:
      'Requests served at once; further ones are answered 503. One project can use three quarters.',
  },
  frontThreads: {
    type: 'integer',
    default: -1,
    min: -1,
    max: 64,
    about:
      'At most so many threads take connections of Swift and S3 while the main thread is busy; 0: it takes them all itself; −1: one for each processor beyond the second, up to three.',
  },
  frontThreadsKept: {
    type: 'integer',
    default: 0,
    min: 0,
    max: 64,
    about: 'So many of these threads run all the time, busy or not.',
  },
  headerBytesMax: {
    type: 'integer',
    default: 32_768,
    min: 8_192,
    max: 262_144,
    about: 'All header lines of one request together.',
  },
  headerCountMax: {
    type: 'integer',
    default: 200,
    min: 32,
    max: 2_000,
    about: 'Header lines of one request.',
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
    about: 'Requests that took longer are logged at level info, the rest at debug.',
  },
  tokenLifeSeconds: {
    type: 'integer',
    default: 86_400,
    min: 60,
    max: 31_536_000,
    about: 'What X-Auth-Token-Expires says at most.',
  },
});

export type ProxySettings = SettingsOf<typeof proxySettings>;
