/** Renders YAML in the style of hand-written templates, with short values on one line. */
import { WrittenNumber } from '../../api/written-number.ts';

const indentation = '  ';
const inlineMax = 60;

/** Other strings need quotes, or would parse as another type. */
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

/** Flow style, which can express any value. */
function inline(value: unknown): string {
  if (typeof value === 'string') return quoted(value);
  if (value instanceof WrittenNumber) return value.text;
  if (isList(value)) return `[${value.map(inline).join(', ')}]`;
  if (!isMap(value)) return JSON.stringify(value);
  const entries = Object.entries(value).map(([name, one]) => `${quoted(name)}: ${inline(one)}`);
  return `{${entries.join(', ')}}`;
}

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

/** A blank line separates the template's sections. */
export const yamlOf = (template: unknown): string =>
  isMap(template)
    ? `${Object.entries(template)
        .map(
          ([name, one]) =>
            `${quoted(name)}:${isMap(one) ? `\n${linesOf(one, indentation)}` : below(one, indentation)}`,
        )
        .join('\n')}\n`
    : `${linesOf(template, '')}\n`;
