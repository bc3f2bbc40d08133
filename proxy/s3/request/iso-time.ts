/** Dates and times in documents. `Date.parse` alone guesses at other forms, takes 31 February for March, and uses the server's time zone. */

const form =
  /^(\d{4}-\d\d)(?:-(\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:?\d\d)?)?)?$/i;

/** Milliseconds since 1970 of an ISO 8601 date, with or without a time; UTC unless it names an offset. */
export function parseIsoTime(text: string): number | undefined {
  const [, month, day = '01', time = '00:00', zone = 'Z'] = form.exec(text) ?? [];
  if (month === undefined || new Date(`${month}-${day}`).getUTCDate() !== Number(day))
    return undefined;
  const ms = Date.parse(`${month}-${day}T${time}${zone.toUpperCase()}`);
  return Number.isNaN(ms) ? undefined : ms;
}
