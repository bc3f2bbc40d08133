/** Nova's console types, with their protocols and the guest device behind each. */
import { refused } from '../failures.ts';

interface Kind {
  readonly protocol: string;
  /** Absent if the protocol is not supported. */
  readonly shows?: 'screen' | 'serial';
}

export const consoleKinds: Readonly<Record<string, Kind>> = {
  novnc: { protocol: 'vnc', shows: 'screen' },
  xvpvnc: { protocol: 'vnc' },
  serial: { protocol: 'serial', shows: 'serial' },
  'spice-html5': { protocol: 'spice' },
  'rdp-html5': { protocol: 'rdp' },
  webmks: { protocol: 'mks' },
};

/** Fails with Nova's message if the type is unavailable. */
export function consoleDevice(type: string, protocol?: string): 'screen' | 'serial' {
  const kind = Object.hasOwn(consoleKinds, type) ? consoleKinds[type] : undefined;
  const right = protocol === undefined || kind?.protocol === protocol;
  if (kind === undefined || !right) throw unavailable('Invalid', type);
  if (kind.shows === undefined) throw unavailable('Unavailable', type);
  return kind.shows;
}

const unavailable = (how: string, type: string) => refused(`${how} console type ${type}`);
