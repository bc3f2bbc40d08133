/** The audit log, newest first. */

import { type AuditRecord, listAudit } from '../../api/audit.ts';
import { servers } from '../../api/compute.ts';
import { projects, roles, users } from '../../api/identity.ts';
import { images } from '../../api/images.ts';
import { volumes } from '../../api/volumes/volumes.ts';
import { Checkbox, Select } from '../../components/fields.tsx';
import { Page } from '../../components/layout.tsx';
import { Name } from '../../components/name.tsx';
import { State } from '../../components/state.tsx';
import { Table, timeColumn } from '../../components/table.tsx';
import { moment, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { type Named, useCollection } from '../../live/collection.ts';
import { usePaged } from '../../live/use-loaded.ts';
import { currentLocation, queryParam, replace, withQuery } from '../../routes.ts';

const batchSize = 500;

const isLogIn = ({ path, status }: AuditRecord): boolean =>
  path.endsWith('/auth/tokens') && status < 400;

export function Audit() {
  const allUsers = useCollection(users) ?? [];
  const known = [
    allUsers,
    useCollection(projects),
    useCollection(roles),
    useCollection(servers),
    useCollection(volumes),
    useCollection(images),
  ];
  const names = new Map(
    known.flatMap((list): readonly Named[] => list ?? []).map(({ id, name }) => [id, name]),
  );
  const flag = (name: string) => ({
    value: currentLocation.value.query.has(name),
    set: (isOn: boolean) => replace(withQuery({ [name]: isOn ? '' : undefined })),
  });
  const query = { user: queryParam('user'), onlyFailed: flag('failed').value };
  const paged = usePaged<AuditRecord>(
    JSON.stringify(query),
    (page) => listAudit(query, page),
    batchSize,
  );
  return (
    <Page title={w.nav.audit}>
      <Table<AuditRecord>
        {...paged}
        rows={paged.rows?.filter((row) => flag('tokens').value || !isLogIn(row))}
        isFiltered
        toolbar={
          <>
            <Select
              label={p.cloud.who}
              options={[{ id: '', name: p.cloud.everybody }, ...allUsers]}
              value={query.user}
              set={(user) => replace(withQuery({ user: user || undefined }))}
            />
            <Checkbox label={p.cloud.onlyRefused} {...flag('failed')} />
            <Checkbox label={p.cloud.withLogIns} {...flag('tokens')} />
          </>
        }
        columns={[
          timeColumn(w.activity.begun, (row) => row.at, moment),
          {
            title: p.cloud.who,
            cell: ({ user_id, address }) => (
              <>
                <Name of={names.get(user_id ?? '') ?? user_id ?? p.cloud.nobody} />
                <br />
                <small>{address}</small>
              </>
            ),
          },
          {
            title: w.activity.what,
            kind: 'long',
            cell: ({ method, path, action, request_id }) => (
              <>
                <bdi title={path}>
                  {method}{' '}
                  {path
                    .split('/')
                    .map((segment) => names.get(segment) || segment)
                    .join('/')}
                </bdi>
                <br />
                <small>
                  {!action.includes('/') && `${action} · `}
                  {request_id}
                </small>
              </>
            ),
          },
          {
            title: w.status,
            cell: ({ status }) =>
              status < 400 ? (
                <State word={p.cloud.granted} kind="good" />
              ) : (
                <State word={p.cloud.refused(status)} kind="bad" />
              ),
          },
        ]}
      />
    </Page>
  );
}
