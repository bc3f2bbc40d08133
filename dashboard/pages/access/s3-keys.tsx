/** The user's S3 access keys, and the SSH keys for SFTP, which are stored as such. */

import {
  createS3Key,
  deleteS3Key,
  fingerprintOf,
  isExpired,
  type S3Key,
  s3Keys,
  setS3KeySuspended,
  sshKeys,
} from '../../api/access.ts';
import { currentSession, may } from '../../api/session.ts';
import { deleteAction } from '../../components/actions.tsx';
import { Commands } from '../../components/command.tsx';
import { CodeBlock } from '../../components/copy.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Field, tomorrow, useFields } from '../../components/fields.tsx';
import { FormDialog, nameErrors } from '../../components/form.tsx';
import { ResourceName } from '../../components/name.tsx';
import { State } from '../../components/state.tsx';
import { Table, textColumn, timeColumn } from '../../components/table.tsx';
import { formatDateTime, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { Connect } from './connect.tsx';

export function SshKeys() {
  const { sftp = '', user } = currentSession.value ?? {};
  return (
    <>
      <CodeBlock text={`sftp ${sftp.replace('//', `//${user?.id}@`)}`} />
      <S3Keys areSsh />
    </>
  );
}

export const S3Keys = ({ areSsh = false }) => (
  <Table<S3Key>
    rows={useCollection(areSsh ? sshKeys : s3Keys)}
    source={areSsh ? sshKeys : s3Keys}
    empty={['key', areSsh ? p.access.noSshKeys : p.access.noKeys]}
    columns={[
      {
        title: areSsh ? p.access.fingerprint : p.access.keyId,
        sort: (key) => key.access,
        cell: (key) => <ResourceName icon="key" of={fingerprintOf(key.access) ?? key.access} />,
      },
      textColumn(w.name, (key) => key.name ?? ''),
      timeColumn(w.created, (key) => key.created_at),
      {
        ...timeColumn(p.secrets.ends, (key: S3Key) => key.expires_at),
        cell: (key) =>
          isExpired(key) ? (
            <State word={p.access.expired} kind="bad" />
          ) : key.is_suspended ? (
            <State
              word={
                key.suspended_by === 'administrator' ? p.access.byAdministrator : p.access.suspended
              }
              kind="off"
            />
          ) : key.expires_at ? (
            formatDateTime(key.expires_at)
          ) : (
            p.access.never
          ),
      },
      timeColumn(p.access.lastUsed, (key) => key.last_used_at),
    ]}
    actions={(key) => [
      !(areSsh || isExpired(key) || key.is_suspended) && {
        label: p.buckets.connect,
        icon: 'connect',
        isInline: true,
        run: () => showDialog(<Connect accessKey={key} />),
      },
      (key.suspended_by !== 'administrator' ||
        currentSession.value?.roles.includes('admin') === true) && {
        label: key.is_suspended ? p.access.resume : p.access.suspend,
        isInline: key.is_suspended,
        run: () => setS3KeySuspended(key, !key.is_suspended),
      },
      deleteAction(
        { id: key.id, name: key.name || (fingerprintOf(key.access) ?? key.access) },
        deleteS3Key,
        areSsh,
      ),
    ]}
  />
);

export function NewS3Key() {
  const [{ name, expires }, bind] = useFields({ name: '', expires: '' });
  const create = () => createS3Key(name, expires && `${expires}T00:00:00Z`);
  return (
    <FormDialog
      title={w.forms.accessKey}
      errors={{ name: nameErrors, expires: ['expires_at'] }}
      submit={async () => showDialog(<Connect accessKey={await create()} />)}
    >
      <Field label={p.access.optionalName} hint={p.hints.name} {...bind('name')} focus />
      <Field
        label={p.secrets.endsOn}
        hint={p.hints.expires}
        type="date"
        min={tomorrow()}
        {...bind('expires')}
      />
      {may('buckets') && (
        <p>
          {p.access.keyWhy} <a href="/access/iam?new">{p.access.createIamUser}</a>
        </p>
      )}
      {/* The OpenStack client has no options for a name or an expiry. */}
      {name + expires === '' && (
        <Commands lines={[['openstack', 'ec2', 'credentials', 'create']]} send={create} />
      )}
    </FormDialog>
  );
}

export function NewSshKey() {
  const [{ publicKey, name, expires }, bind] = useFields({ publicKey: '', name: '', expires: '' });
  return (
    <FormDialog
      title={p.access.addSshKey}
      errors={{ publicKey: ['ssh_public_key'], name: nameErrors, expires: ['expires_at'] }}
      submit={() => createS3Key(name, expires && `${expires}T00:00:00Z`, publicKey)}
    >
      <Field
        label={p.access.publicKey}
        hint={p.access.publicKeyHint}
        {...bind('publicKey')}
        rows={4}
        focus
        required
      />
      <Field label={p.access.optionalName} hint={p.hints.name} {...bind('name')} />
      <Field
        label={p.secrets.endsOn}
        hint={p.hints.expires}
        type="date"
        min={tomorrow()}
        {...bind('expires')}
      />
    </FormDialog>
  );
}
