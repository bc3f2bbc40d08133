/** Strict ISO 8601 times. `Date.parse` accepts February 30, and assumes the local zone. */

const iso =
  /^(\d{4})(?:-(\d{2})(?:-(\d{2})(?:[T ](\d{2})(?::?(\d{2})(?::?(\d{2})(?:[.,](\d+))?)?)?)?)?)?\s*(z|utc|[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?)?$/i;

const minuteUs = 60_000_000;
const hourUs = 60 * minuteUs;

/** Microseconds since 1970, in UTC unless the text has a zone; undefined if it is invalid. */
export function parseIsoTime(text: string): number | undefined {
  const match = iso.exec(text.trim().replace(/^(\d{4})(\d{2})(\d{2})(?=[T ]|$)/, '$1-$2-$3'));
  if (match === null) return undefined;
  const [, year, month = '01', day = '01', hour = '00', minute = '00', second = '00'] = match;
  const ms = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
  // `2015-02-31` would become the third of March.
  if (Number.isNaN(ms) || new Date(ms).getUTCDate() !== Number(day)) return undefined;
  const fraction = Number((match[7] ?? '').slice(0, 6).padEnd(6, '0'));
  return ms * 1_000 + fraction - zoneUs(match[8]);
}

function zoneUs(zone: string | undefined): number {
  const match = /^([+-])(\d{2}):?(\d{2})?$/.exec(zone ?? '');
  if (match === null) return 0;
  const [, sign, hours, minutes = '0'] = match;
  return (sign === '-' ? -1 : 1) * (Number(hours) * hourUs + Number(minutes) * minuteUs);
}

/** `2026-11-27T21:00:00Z`. APIs differ in how they write UTC. */
export const isoSeconds = (us: number, zone: 'Z' | '+00:00' | '' = 'Z'): string =>
  `${new Date(Math.floor(us / 1_000)).toISOString().slice(0, 19)}${zone}`;

/** `2026-11-27T21:00:00.000000Z` */
export const isoMicros = (us: number, zone: 'Z' | '+00:00' | '' = 'Z'): string =>
  `${isoSeconds(us, '')}.${String(((Math.floor(us) % 1e6) + 1e6) % 1e6).padStart(6, '0')}${zone}`;

/** `2026-11-27` */
export const isoDate = (us: number): string => isoSeconds(us).slice(0, 10);
