/** What does the same as a form, ready to be copied: command lines, and the request that the form itself sends. */
import { captureRequest } from '../api/http.ts';
import { w } from '../i18n/index.ts';
import { Copied } from './copied.tsx';

/** The words of one command, as the program gets them. */
export type Line = readonly string[];

/** As one word of a shell, whatever is in it. */
const quote = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

const textOf = (lines: readonly Line[]): string =>
  lines.map((line) => line.map(quote).join(' ')).join('\n');

interface SentProps {
  /** What the form does when it is sent. */
  readonly send?: (() => Promise<unknown>) | undefined;
}

function Request({ send }: SentProps) {
  const told = send && captureRequest(send);
  if (told === undefined) return null;
  const { method, path, body } = told;
  const text = body === undefined ? '' : `\n${JSON.stringify(body, undefined, 2)}`;
  return <Copied text={`${method} ${path}${text}`} />;
}

/** In sight, with the request behind it. */
export const Command = ({ line, send }: SentProps & { readonly line: Line }) => (
  <>
    <Copied text={textOf([line])} />
    {send !== undefined && (
      <details class="commands">
        <summary>{w.apiCall}</summary>
        <Request send={send} />
      </details>
    )}
  </>
);

/** Out of the way until somebody wants them. */
export const Commands = ({ lines, send }: SentProps & { readonly lines: readonly Line[] }) => (
  <details class="commands">
    <summary>{w.commandLine}</summary>
    <Copied text={textOf(lines)} />
    {send !== undefined && <small>{w.apiCall}</small>}
    <Request send={send} />
  </details>
);
