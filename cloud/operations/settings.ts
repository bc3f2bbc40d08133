/** Settings of the operation executor. */
import { declareSettings, type SettingsOf } from '#common';

export const operationSettings = declareSettings({
  inFlightMax: {
    type: 'integer',
    default: 24,
    min: 1,
    max: 1_000,
    about:
      'Operations that this process works on at once, besides alarm actions and image imports. One project can use three quarters.',
  },
  callsInFlightMax: {
    type: 'integer',
    default: 128,
    min: 1,
    max: 1_000,
    about: 'Alarm actions that this process calls at once. One project can use three quarters.',
  },
  importsInFlightMax: {
    type: 'integer',
    default: 24,
    min: 1,
    max: 1_000,
    about: 'Image imports that this process works on at once. One project can use three quarters.',
  },
  activeMax: {
    type: 'integer',
    default: 20_000,
    min: 1,
    max: 10_000_000,
    about:
      'Unfinished operations in the whole cloud; one more is answered 503. One project can use three quarters.',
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
    about: 'How long an operation belongs to a controller that gives no sign of life.',
  },
  pollMs: {
    type: 'integer',
    default: 1_000,
    min: 10,
    max: 60_000,
    about: 'How often a controller looks for operations that are due, unless it is woken earlier.',
  },
  retryMs: {
    type: 'integer',
    default: 500,
    min: 1,
    max: 600_000,
    about: 'Wait before the first further try of a step; doubles with each.',
  },
  retryMsMax: {
    type: 'integer',
    default: 60_000,
    min: 1,
    max: 3_600_000,
    about: 'The longest wait between two tries of a step.',
  },
  keepDays: {
    type: 'integer',
    default: 30,
    min: 1,
    max: 3_650,
    about: 'How long operations that have ended can be looked up.',
  },
  redisUrl: {
    type: 'text',
    default: '',
    about:
      'A redis:// address through which several controllers wake each other; empty: each looks every `pollMs`.',
  },
});

export type OperationSettings = SettingsOf<typeof operationSettings>;
