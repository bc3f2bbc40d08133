/** The audit log, newest first. */

import { type AuditRecord, listAudit } from '../../api/audit.ts';
import { projects, users } from '../../api/identity.ts';
import { deletedUsers } from '../../api/project-resources.ts';
import { Checkbox, Select } from '../../components/fields.tsx';
import { Page } from '../../components/layout.tsx';
import { Name } from '../../components/name.tsx';
import { State } from '../../components/state.tsx';
import { Table, timeColumn } from '../../components/table.tsx';
import { moment, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { knownName, useCollection } from '../../live/collection.ts';
import { usePaged } from '../../live/use-loaded.ts';
import { currentLocation, queryParam, replace, withQuery } from '../../routes.ts';
import { bytesPer, type SizeUnit, sizeText } from '../../sizes.ts';

const batchSize = 500;

/** The dashboard's terms for the terms of the APIs. */
const terms: Readonly<Record<string, string>> = {
  container: 'bucket',
  instances: 'servers',
  cores: 'vCPUs',
  ram: 'memory',
  gigabytes: 'volume storage',
  'quota bytes': 'object storage',
};

const units: Readonly<Record<string, SizeUnit>> = {
  ram: 'MiB',
  gigabytes: 'GiB',
  'quota bytes': 'B',
};

const isLogIn = ({ path, action, status }: AuditRecord): boolean =>
  (path.endsWith('/auth/tokens') || action === 'swift:log_in') && status < 400;

/** `x-account-quota-bytes` and `remote_ip_prefix` as words. */
function detailText([key, value]: readonly [string, string]): string {
  const words = key
    .replace(/^x-(account-|container-)?(meta-)?|_id$|Ref$/g, '')
    .replace(/[-_]/g, ' ');
  const unit = /^\d+$/.test(value) ? units[words] : undefined;
  const text = unit ? sizeText(Number(value) * bytesPer(unit)) : (knownName(value) ?? value);
  return `${terms[words] ?? words}: ${text || w.none}`;
}

function Action({ of }: { readonly of: AuditRecord }) {
  const { description, method, path, action, request_id } = of;
  const given = of.resource_name ?? of.resource_id;
  // Swift names a project's account after its ID, and a share link's ID begins with its account.
  const [, id = given ?? '', rest = ''] = /^AUTH_([^/]+)(.*)$/.exec(given ?? '') ?? [];
  const resource = given && (knownName(id) ?? id) + rest;
  // The quota form also clears this older header.
  const details = Object.entries(of.details).filter(
    ([key, value]) => value || key !== 'x-account-meta-quota-bytes',
  );
  const notes = [...details.map(detailText), request_id];
  return (
    <>
      <bdi title={`${action}\n${method} ${path}`}>{description}</bdi>{' '}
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
  const deleted = useCollection(deletedUsers)?.map(({ id, name }) => ({
    id,
    name: p.servers.deleted(name),
  }));
  const allUsers = [...(useCollection(users) ?? []), ...(deleted ?? [])];
  // Records name some projects only by ID.
  useCollection(projects);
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
