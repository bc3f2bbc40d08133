/** Settings of the metering service. */

import { declareSettings, type SettingsOf } from '#common';
import { urlWith } from '#common/setting-parsers';

export const meteringSettings = declareSettings({
  sweepSeconds: {
    type: 'integer',
    default: 60,
    min: 0,
    max: 3_600,
    about:
      'Polling interval for server metrics, in seconds; 0 disables polling. Other resources are polled at five times this interval.',
  },
  remoteWriteUrl: {
    type: 'text',
    default: '',
    parse: urlWith('http', 'https'),
    example: 'https://user:password@prometheus.example/api/v1/write',
    about:
      'Prometheus remote write URL that also receives the built-in metrics. It may include a user and password for basic authentication. Empty disables it.',
  },
  remoteWriteToken: {
    type: 'text',
    default: '',
    about: 'Bearer token for `remoteWriteUrl`, used instead of basic authentication.',
  },
  remoteWriteWaitingMax: {
    type: 'integer',
    default: 200_000,
    min: 1_000,
    max: 10_000_000,
    about:
      'Maximum number of samples queued for `remoteWriteUrl`; beyond it the oldest are dropped. Each takes about 200 bytes of memory.',
  },
  limitMax: {
    type: 'integer',
    default: 1_000,
    min: 1,
    max: 10_000,
    about: 'Default and maximum page size for resources and metrics.',
  },
  pointsMax: {
    type: 'integer',
    default: 500_000,
    min: 1_000,
    max: 10_000_000,
    about: 'Maximum number of values in one response.',
  },
  metricsPerAnswerMax: {
    type: 'integer',
    default: 10_000,
    min: 1,
    max: 100_000,
    about: 'Maximum number of metrics that one query reads.',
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
    about: 'Memory limit of one query or remote write, for points, labels and response text.',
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
    about: 'Maximum number of metrics per project; -1 is unlimited.',
  },
});

export type MeteringSettings = SettingsOf<typeof meteringSettings>;
