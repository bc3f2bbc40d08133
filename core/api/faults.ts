/** Error bodies of Nova and Cinder: the fault's name as the key, with a code and a message. */
import type { Dialect, FailureTable } from './failures.ts';

const faultNames: Readonly<Record<number, string>> = {
  400: 'badRequest',
  401: 'unauthorized',
  403: 'forbidden',
  404: 'itemNotFound',
  405: 'badMethod',
  409: 'conflictingRequest',
  413: 'overLimit',
  415: 'badMediaType',
  429: 'overLimit',
  501: 'notImplemented',
  503: 'serviceUnavailable',
};

export const faultDialect = (failures: FailureTable): Dialect => ({
  failures,
  body: ({ status, message }) => ({
    [faultNames[status] ?? 'computeFault']: { code: status, message },
  }),
});
