/** Who holds which credential: of the project, of a bucket, of a volume or of a user. */

import { endLink } from '../../api/buckets/links.ts';
import { accessChanges } from '../../api/buckets/permissions.ts';
import {
  type CredentialScope,
  type HeldCredential,
  listCredentials,
  resumeKey,
} from '../../api/credentials.ts';
import { currentSession } from '../../api/session.ts';
import { Affected } from '../../components/affected.tsx';
import { confirmAction } from '../../components/form.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { State } from '../../components/state.tsx';
import { Table, textColumn, timeColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useLoaded } from '../../live/use-loaded.ts';

const stateKinds = {
  active: 'good',
  suspended: 'off',
  expired: 'bad',
  'parent-inactive': 'off',
  ended: 'bad',
} as const;

function holderOf({ holder }: HeldCredential): string {
  if (holder.kind === 'project') return w.project;
  return holder.name ?? (holder.id === '' ? p.access.otherMember : p.access.deletedUser);
}

const scopeOf = ({ volume, bucket, object, project }: HeldCredential): string =>
  volume ?? (bucket === null ? project : [bucket, object ?? []].flat().join('/'));

const labelOf = ({ kind, id, name }: HeldCredential): string =>
  name ?? (kind === 's3-key' || kind === 'iam-key' ? id : '');

type Row = HeldCredential & { readonly label: string };

/** The table's filter reads `name`, and must also find a bucket, a volume or a holder. */
const rowOf = (one: HeldCredential): Row => ({
  ...one,
  label: labelOf(one),
  name: [scopeOf(one), holderOf(one), labelOf(one)].join(' ').trim(),
});

export function Holdings({ kind, ...scope }: CredentialScope & { readonly kind?: 'share-link' }) {
  const key = JSON.stringify([scope, accessChanges.value]);
  const [all, source] = useLoaded(key, () => listCredentials(scope));
  return (
    <Table<Row>
      rows={all?.filter((one) => kind === undefined || one.kind === kind).map(rowOf)}
      source={source}
      hasFilter={kind === undefined}
      empty={kind ? ['link', p.access.noLinks] : ['key', p.access.noHoldings]}
      columns={[
        textColumn(p.access.reaches, scopeOf),
        ...(kind
          ? []
          : [
              textColumn<Row>(p.access.kind, (row) => p.access.kinds[row.kind]),
              textColumn<Row>(w.name, (row) => row.label),
            ]),
        textColumn(p.access.holder, holderOf),
        {
          title: w.status,
          sort: (row) => row.state,
          cell: (row) => <State word={p.access.states[row.state]} kind={stateKinds[row.state]} />,
        },
        timeColumn(p.secrets.ends, (row) => row.expires_at),
        timeColumn(p.access.lastUsed, (row) => row.last_used_at),
      ]}
      actions={(row) => [
        row.kind === 'share-link' && {
          label: p.access.endLink,
          isInline: true,
          isDangerous: true,
          run: () => confirmAction(p.access.endLink, w.irreversible, () => endLink(row.id)),
        },
        row.state === 'suspended' &&
          currentSession.value?.roles.includes('admin') === true && {
            label: p.access.resume,
            isInline: true,
            run: () => resumeKey(row.id),
          },
      ]}
    />
  );
}

/** For the question before a user is disabled or deleted. */
export function StopsWith({ user }: { readonly user: string }) {
  const [all = [], source] = useLoaded(user, () => listCredentials({ user }));
  const working = all.filter(({ holder, state }) => holder.id === user && state === 'active');
  return (
    <>
      <LoadProblem of={source} />
      {[...Map.groupBy(working, ({ kind }) => kind)].map(([kind, rows]) => (
        <Affected key={kind} label={p.access.kinds[kind]} names={rows.map(scopeOf)} />
      ))}
    </>
  );
}
