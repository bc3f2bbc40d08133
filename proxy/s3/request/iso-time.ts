/** Strict ISO 8601 parsing. `Date.parse` accepts 31 February and uses the local time zone. */

const form =
  /^(\d{4}-\d\d)(?:-(\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:?\d\d)?)?)?$/i;

/** Returns milliseconds since 1970. The time is optional, and UTC is the default. */
export function parseIsoTime(text: string): number | undefined {
  const [, month, day = '01', time = '00:00', zone = 'Z'] = form.exec(text) ?? [];
  if (month === undefined || new Date(`${month}-${day}`).getUTCDate() !== Number(day))
    return undefined;
  const ms = Date.parse(`${month}-${day}T${time}${zone.toUpperCase()}`);
  return Number.isNaN(ms) ? undefined : ms;
}
