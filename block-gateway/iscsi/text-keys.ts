/** The `key=value` text of logins and text requests, and its negotiation (RFC 7143, 6 and 13). */
import { defaultSegmentBytes, protocolFailure, segmentBytesMax } from './pdu.ts';

export type Keys = Map<string, string>;

/** What a login has negotiated. */
export interface Limits {
  /** The initiator's MaxRecvDataSegmentLength. */
  segmentBytes: number;
  burstBytes: number;
}

export const defaultLimits = (): Limits => ({
  segmentBytes: defaultSegmentBytes,
  burstBytes: 262_144,
});

const burstBytesMax = 4 * 2 ** 20;

/** Keys whose result is the target's value, whatever the offer. */
const fixed = new Map([
  ['MaxConnections', '1'],
  ['InitialR2T', 'Yes'],
  ['MaxOutstandingR2T', '1'],
  ['DataPDUInOrder', 'Yes'],
  ['DataSequenceInOrder', 'Yes'],
  ['ErrorRecoveryLevel', '0'],
  ['DefaultTime2Retain', '0'],
  ['IFMarker', 'No'],
  ['OFMarker', 'No'],
]);

export function parseKeys(data: readonly Buffer[]): Keys {
  const keys: Keys = new Map();
  for (const pair of Buffer.concat(data).toString('utf8').split('\0')) {
    if (pair === '') continue;
    const [, key, value = ''] = /^([\w.+@#-]{1,63})=(.*)$/s.exec(pair) ?? [];
    if (key === undefined) throw protocolFailure('sent a malformed key');
    keys.set(key, value);
  }
  return keys;
}

export const renderKeys = (keys: Iterable<readonly [string, string]>): Buffer =>
  Buffer.from([...keys].map(([key, value]) => `${key}=${value}\0`).join(''));

/** The answer to an operational key, or undefined for a declaration. Updates `limits`. */
export function negotiate(key: string, offer: string, limits: Limits): string | undefined {
  switch (key) {
    case 'HeaderDigest':
    case 'DataDigest':
      return offer.split(',').includes('None') ? 'None' : 'Reject';
    case 'ImmediateData':
      return offer === 'Yes' ? 'Yes' : 'No';
    case 'DefaultTime2Wait':
      return String(numberOf(key, offer, 0));
    case 'MaxRecvDataSegmentLength':
      limits.segmentBytes = Math.min(numberOf(key, offer, 512), segmentBytesMax);
      return undefined;
    case 'MaxBurstLength':
      limits.burstBytes = Math.min(numberOf(key, offer, 512), burstBytesMax);
      return String(limits.burstBytes);
    case 'FirstBurstLength':
      return String(Math.min(numberOf(key, offer, 512), segmentBytesMax));
    default:
      return fixed.get(key) ?? 'NotUnderstood';
  }
}

function numberOf(key: string, text: string, min: number): number {
  const value = /^(\d{1,10}|0x[\da-f]{1,8})$/i.test(text) ? Number(text) : -1;
  if (value < min) throw protocolFailure(`sent an invalid ${key}`);
  return value;
}
