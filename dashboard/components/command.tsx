/** The commands and the API request that are equivalent to a form. */

import { captureRequest } from '../api/http.ts';
import { currentSession } from '../api/session.ts';
import { w } from '../i18n/index.ts';
import { CodeBlock } from './copy.tsx';
import { useIsOffered } from './offered.ts';

export type Line = readonly string[];

export const quote = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/** `aws` would ask Amazon without an endpoint, and `pileus` may not be on the path. */
export function lineText([program = '', ...words]: Line): string {
  const { s3, command } = currentSession.value ?? {};
  const rest = words.map(quote).join(' ');
  if (program === 'aws' && s3) return `aws --endpoint-url ${quote(s3.endpoint)} ${rest}`;
  return `${(program === 'pileus' && command) || program} ${rest}`;
}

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

export const Commands = ({ lines, send }: SentProps & { readonly lines: readonly Line[] }) =>
  useIsOffered()({}) && (
    <details>
      <summary>{w.commandLine}</summary>
      <CodeBlock text={lines.map(lineText).join('\n')} />
      <small>{w.afterOpenrc}</small>
      <Request send={send} />
    </details>
  );
