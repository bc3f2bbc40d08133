/** The parameters and outputs of a stack. */

import type { Output } from '../../api/stacks.ts';
import { CodeBlock } from '../../components/copy.tsx';
import { Card, DetailList } from '../../components/layout.tsx';
import { p } from '../../i18n/pages.ts';

/** A string is shown unchanged, and any other value as JSON. */
export const textFor = (value: unknown): string =>
  typeof value === 'string' ? value : JSON.stringify(value, null, 2);

export const Outputs = ({ of }: { readonly of: readonly Output[] }) => (
  <Card title={p.stacks.outputs}>
    {of.length === 0 && <p class="muted">{p.stacks.noOutputs}</p>}
    {of.map(({ output_key: key, output_value: value, output_error: error, description }) => (
      <div key={key} class="field output">
        <h3>{key}</h3>
        {description !== '' && <small>{description}</small>}
        {error !== undefined && <p class="problem">{error}</p>}
        {value === null ? (
          error === undefined && <p class="muted">{p.stacks.notYet}</p>
        ) : (
          <CodeBlock text={textFor(value)} />
        )}
      </div>
    ))}
  </Card>
);

/** Every stack has the `OS::` pseudo parameters. */
const isOwn = (name: string): boolean => !name.startsWith('OS::');

export function Values({ of }: { readonly of: Readonly<Record<string, string>> }) {
  const own = Object.entries(of).filter(([name]) => isOwn(name));
  if (own.length === 0) return null;
  return (
    <Card title={p.stacks.parameters}>
      <DetailList of={Object.fromEntries(own)} />
    </Card>
  );
}
