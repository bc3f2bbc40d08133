/** The commands and the API request that are equivalent to a form. */

import { captureRequest } from '../api/http.ts';
import { w } from '../i18n/index.ts';
import { CodeBlock } from './copy.tsx';

export type Line = readonly string[];

export const quote = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

const textOf = (lines: readonly Line[]): string =>
  lines.map((line) => line.map(quote).join(' ')).join('\n');

interface SentProps {
  readonly send?: (() => Promise<unknown>) | undefined;
}

function Request({ send }: SentProps) {
  const captured = send && captureRequest(send);
  if (captured === undefined) return null;
  const { method, path, body } = captured;
  const text = body === undefined ? '' : `\n${JSON.stringify(body, undefined, 2)}`;
  return (
    <>
      <p>
        <small>{w.apiCall}</small>
      </p>
      <CodeBlock text={`${method} ${path}${text}`} />
    </>
  );
}

export const Commands = ({ lines, send }: SentProps & { readonly lines: readonly Line[] }) => (
  <details>
    <summary>{w.commandLine}</summary>
    <CodeBlock text={textOf(lines)} />

    <Request send={send} />
  </details>
);
