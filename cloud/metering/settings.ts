/** Settings of the metering service. */
import { declareSettings, type SettingsOf } from '#common';

export const meteringSettings = declareSettings({
  sweepSeconds: {
    type: 'integer',
    default: 60,
    min: 0,
    max: 3_600,
    about:
      'Seconds between two looks at what servers do; 0 for none. The rest of the cloud is looked at five times as seldom.',
  },
  remoteWriteUrl: {
    type: 'text',
    default: '',
    pattern: /^(https?:\/\/\S+)?$/,
    example: 'https://user:password@prometheus.example/api/v1/write',
    about:
      'Where the cloud sends what it measures as well, by the remote write of Prometheus; with a name and password for basic authentication. Empty: nowhere.',
  },
  remoteWriteToken: {
    type: 'text',
    default: '',
    about: 'A bearer token for `remoteWriteUrl`, in place of a name and password.',
  },
  remoteWriteWaitingMax: {
    type: 'integer',
    default: 200_000,
    min: 1_000,
    max: 10_000_000,
    about:
      'Values that wait while `remoteWriteUrl` does not answer; then the oldest go. Each takes about 200 bytes of memory.',
  },
  limitMax: {
    type: 'integer',
    default: 1_000,
    min: 1,
    max: 10_000,
    about: 'Resources or metrics of a page at most, and when the client does not say.',
  },
  pointsMax: {
    type: 'integer',
    default: 500_000,
    min: 1_000,
    max: 10_000_000,
    about: 'Values in one answer; a question for more is refused.',
  },
  metricsPerAnswerMax: {
    type: 'integer',
    default: 10_000,
    min: 1,
    max: 100_000,
    about: 'Metrics that one answer is computed from.',
  },
  requestValuesMax: {
    type: 'integer',
    default: 25_000_000,
    min: 100_000,
    max: 10_000_000_000,
    about:
      'Work that one query or remote write may do, counted in values. Queries of administrators and services may do ten times as much.',
  },
  requestBytesMax: {
    type: 'integer',
    default: 128 * 2 ** 20,
    min: 2 ** 20,
    max: 192 * 2 ** 20,
    about: 'Points, labels and answer text that one query or remote write may hold.',
  },
  requestProcessorMs: {
    type: 'integer',
    default: 1_500,
    min: 100,
    max: 600_000,
    about:
      'Processor time of one query or remote write. Queries of administrators and services get ten times as much.',
  },
  metricsPerProject: {
    type: 'integer',
    default: 100_000,
    min: -1,
    max: Number.MAX_SAFE_INTEGER,
    about: 'Metrics that a project may make; -1 is without limit.',
  },
});

export type MeteringSettings = SettingsOf<typeof meteringSettings>;
