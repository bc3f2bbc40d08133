/** The audit log, newest first. */

import { type AuditRecord, listAudit } from '../../api/audit.ts';
import { users } from '../../api/identity.ts';
import { Checkbox, Select } from '../../components/fields.tsx';
import { Page } from '../../components/layout.tsx';
import { Name } from '../../components/name.tsx';
import { State } from '../../components/state.tsx';
import { Table, timeColumn } from '../../components/table.tsx';
import { moment, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { usePaged } from '../../live/use-loaded.ts';
import { currentLocation, queryParam, replace, withQuery } from '../../routes.ts';

const batchSize = 500;

const isLogIn = ({ path, action, status }: AuditRecord): boolean =>
  (path.endsWith('/auth/tokens') || action === 'swift:log_in') && status < 400;

function Action({ of }: { readonly of: AuditRecord }) {
  const { description, method, path, action, request_id } = of;
  const resource = of.resource_name ?? of.resource_id;
  const details = Object.entries(of.details).map(([name, value]) => `${name}=${value}`);
  const notes = [...details, ...(action.includes('/') ? [] : [action]), request_id];
  return (
    <>
      <bdi title={`${method} ${path}`}>{description}</bdi>{' '}
      {resource !== null && (
        <strong>
          <bdi>{resource}</bdi>
        </strong>
      )}
      <br />
      <small>
        {notes.map((note, at) => (
          <span key={note}>
            {at > 0 && ' · '}
            <bdi>{note}</bdi>
          </span>
        ))}
      </small>
    </>
  );
}

export function Audit() {
  const allUsers = useCollection(users) ?? [];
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
              hint={p.hints.auditUser}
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
            cell: ({ user_name, user_id, project_name, address }) => (
              <>
                <Name of={user_name ?? user_id ?? p.cloud.nobody} />
                <br />
                <small class="unbroken">
                  {project_name !== null && (
                    <>
                      <Name of={project_name} />
                      {' · '}
                    </>
                  )}
                  {address}
                </small>
              </>
            ),
          },
          { title: w.activity.what, kind: 'long', cell: (row) => <Action of={row} /> },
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
