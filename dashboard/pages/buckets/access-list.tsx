/** The table of who can do what in a bucket, and why. */

import { type AccessRow, accessListOf } from '../../api/buckets/access-list.ts';
import { accessChanges } from '../../api/buckets/permissions.ts';
import { Button } from '../../components/button.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Section } from '../../components/layout.tsx';
import { State } from '../../components/state.tsx';
import { Table, textColumn } from '../../components/table.tsx';
import { p } from '../../i18n/pages.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { NewIamUser } from '../access/iam-users.tsx';

type Row = AccessRow & { readonly id: string };

/** The server examines every user of the project for this table. */
const reloadDelayMs = 10_000;

export function AccessList({ bucket }: { readonly bucket: string }) {
  const key = `${bucket} ${accessChanges.value}`;
  const [list, source] = useLoaded(key, () => accessListOf(bucket), reloadDelayMs);
  if (list === null) return null;
  const texts = p.buckets.accessList;
  const whoOf = ({ who }: Row) =>
    who.map(({ kind, name }) => `${texts.kinds[kind] ?? ''} ${name}`.trim()).join(', ');
  const whatOf = ({ actions, objects }: Row) =>
    actions.map((action) => texts.abilities[action] ?? action).join(', ') +
    (objects.length === 0 ? '' : ` (${objects.join(', ')})`);
  const effect = (row: Row) =>
    row.effect === 'allow' ? (
      <State word={texts.allowed} kind="good" />
    ) : (
      <State word={texts.denied} kind="off" icon="lock" />
    );
  return (
    <Section
      title={texts.title}
      hint={list?.is_complete === false ? texts.partial : texts.hint}
      actions={
        <Button kind="main" icon="key" do={() => showDialog(<NewIamUser bucket={bucket} />)}>
          {p.buckets.createKey}
        </Button>
      }
    >
      <Table<Row>
        rows={list?.rows.map((row, at) => ({ ...row, id: String(at) }))}
        source={source}
        columns={[
          textColumn(texts.who, whoOf),
          { title: texts.effect, cell: effect },
          textColumn(p.access.permission, whatOf),
          textColumn(texts.why, (row) => row.why),
        ]}
      />
    </Section>
  );
}
