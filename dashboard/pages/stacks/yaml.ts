/** Values as YAML, laid out as people write templates: what is short stands in one line. */
import { WrittenNumber } from '../../api/written-number.ts';

const indentation = '  ';
const inlineMax = 60;

/** Everything else is read as something that is no text, or needs quotes. */
const plainText = /^[A-Za-z_/][\w ./@%+-]*(:+[\w./@%+-]+)*$/;
const otherThanText = /^(true|false|yes|no|on|off|null|y|n)$/i;

const isPlain = (text: string): boolean =>
  plainText.test(text) && !otherThanText.test(text) && !text.endsWith(' ');

const quoted = (text: string): string => (isPlain(text) ? text : JSON.stringify(text));

const isList = (value: unknown): value is readonly unknown[] => Array.isArray(value);
const isMap = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' &&
  value !== null &&
  !isList(value) &&
  !(value instanceof WrittenNumber);

/** All in one line, which takes any value. */
function inline(value: unknown): string {
  if (typeof value === 'string') return quoted(value);
  if (value instanceof WrittenNumber) return value.text;
  if (isList(value)) return `[${value.map(inline).join(', ')}]`;
  if (!isMap(value)) return JSON.stringify(value);
  const entries = Object.entries(value).map(([name, one]) => `${quoted(name)}: ${inline(one)}`);
  return `{${entries.join(', ')}}`;
}

/** Lines below `|`, where nothing would be lost by it. */
function blockOf(text: string, deep: string): string | undefined {
  const isSafe = /^\S[\t\n\x20-\x7e\xa0-\ud7ff]*$/.test(text) && text.includes('\n');
  if (!isSafe || text.endsWith('\n\n')) return undefined;
  const lines = text.replace(/\n$/, '').split('\n');
  const body = lines.map((line) => (line === '' ? '' : deep + line)).join('\n');
  return `${text.endsWith('\n') ? '|' : '|-'}\n${body}`;
}

const hasLines = (value: unknown): boolean =>
  typeof value === 'string'
    ? value.includes('\n')
    : typeof value === 'object' && value !== null && Object.values(value).some(hasLines);

/** Behind the name of a value, or the sign of an item: on the same line, or below it. */
function below(value: unknown, deep: string): string {
  const short = inline(value);
  const isShort = short.length <= inlineMax && !hasLines(value);
  if (isShort || !(isList(value) || isMap(value)))
    return ` ${(typeof value === 'string' && blockOf(value, deep)) || short}`;
  return `\n${linesOf(value, deep)}`;
}

function linesOf(value: unknown, deep: string): string {
  const inner = deep + indentation;
  if (isList(value))
    return value.map((one) => `${deep}-${below(one, inner).replace(/^\n\s*/, ' ')}`).join('\n');
  if (!isMap(value)) return deep + inline(value);
  return Object.entries(value)
    .map(([name, one]) => `${deep}${quoted(name)}:${below(one, inner)}`)
    .join('\n');
}

/** Each section of a template stands by itself. */
export const yamlOf = (template: unknown): string =>
  isMap(template)
    ? `${Object.entries(template)
        .map(
          ([name, one]) =>
            `${quoted(name)}:${isMap(one) ? `\n${linesOf(one, indentation)}` : below(one, indentation)}`,
        )
        .join('\n')}\n`
    : `${linesOf(template, '')}\n`;
