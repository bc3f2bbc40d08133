/** Credentials: S3 access keys, IAM users, application credentials and key pairs. */

import {
  type ApplicationCredential,
  addressOf,
  applicationCredentials,
  createCredential,
  deleteCredential,
} from '../../api/access.ts';
import {
  createKeyPair,
  deleteKeyPair,
  generateKeyPair,
  type KeyPair,
  keyPairs,
} from '../../api/compute.ts';
import { currentSession, isStorageOnly, may } from '../../api/session.ts';
import { operands, optional } from '../../command-arguments.ts';
import { deleteAction } from '../../components/actions.tsx';
import { Commands } from '../../components/command.tsx';
import { Dialog, showDialog } from '../../components/dialog.tsx';
import { Field, tomorrow, useFields } from '../../components/fields.tsx';
import { FormDialog, nameErrors } from '../../components/form.tsx';
import { Page, Tabs } from '../../components/layout.tsx';
import { nameColumn, Table, textColumn, timeColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { cloudsYamlOf, openrcOf } from './configurations.ts';
import { Snippets } from './connect.tsx';
import { Holdings } from './holdings.tsx';
import { IamUsers, NewIamUser } from './iam-users.tsx';
import { NewS3Key, NewSshKey, S3Keys, SshKeys } from './s3-keys.tsx';

export function Access({ tab }: { readonly tab: string }) {
  const first = {
    id: '',
    title: p.access.s3,
    list: <S3Keys />,
    label: w.forms.accessKey,
    form: <NewS3Key />,
  };
  const tabs = [
    first,
    ...(may('buckets')
      ? [
          {
            id: 'iam',
            title: p.access.iamUsers,
            list: <IamUsers />,
            label: p.access.createIamUser,
            form: <NewIamUser />,
          },
        ]
      : []),
    ...(currentSession.value?.sftp
      ? [
          {
            id: 'sftp',
            title: p.access.sshKeys,
            list: <SshKeys />,
            label: p.access.addSshKey,
            form: <NewSshKey />,
          },
        ]
      : []),
    {
      id: 'applications',
      title: p.access.programs,
      list: <Credentials />,
      label: w.forms.credential,
      form: <NewCredential />,
    },
    ...(isStorageOnly()
      ? []
      : [
          {
            id: 'key-pairs',
            title: p.access.ssh,
            list: <KeyPairs />,
            label: p.access.createKeyPair,
            form: <NewKeyPair />,
          },
        ]),
  ];
  const overview = may('buckets')
    ? [{ id: 'all', title: p.access.holdings, list: <Holdings /> }]
    : [];
  const current = [...tabs, ...overview].find(({ id }) => id === tab) ?? first;
  return (
    <Page title={w.nav.access} create={tabs.find((one) => one === current)}>
      <Tabs
        labels={Object.fromEntries([...tabs, ...overview].map(({ id, title }) => [id, title]))}
        current={current.id}
        hrefOf={(id) => `/access/${id}`}
      />
      {current.list}
    </Page>
  );
}

const Credentials = () => (
  <Table<ApplicationCredential>
    rows={useCollection(applicationCredentials)}
    source={applicationCredentials}
    hasFilter
    empty={['key', p.access.programsWhy]}
    columns={[
      nameColumn('key'),
      textColumn(
        w.project,
        (row) =>
          currentSession.value?.projects.find(({ id }) => id === row.project_id)?.name ??
          row.project_id,
      ),
      textColumn('ID', (row) => row.id),
      timeColumn(p.secrets.ends, (row) => row.expires_at),
    ]}
    actions={(row) => [deleteAction(row, deleteCredential)]}
  />
);

function NewCredential() {
  const [{ name, expires }, bind] = useFields({ name: '', expires: '' });
  const expiry = expires && `${expires}T00:00:00`;
  const submit = async () => {
    const identity = await addressOf('identity');
    const credential = await createCredential(name, expiry);
    showDialog(
      <Dialog title={p.access.configuration} kind="side broad">
        <p class="notice">{p.access.shownOnce}</p>
        <Snippets
          of={{
            openrc: openrcOf(credential, identity),
            'clouds.yaml': cloudsYamlOf(credential, identity),
          }}
        />
      </Dialog>,
    );
  };
  return (
    <FormDialog
      title={w.forms.credential}
      submit={submit}
      errors={{ name: nameErrors, expires: ['expires_at'] }}
    >
      <Field label={w.name} hint={p.access.programsWhy} {...bind('name')} focus required />
      <Field
        label={p.secrets.endsOn}
        hint={p.hints.expires}
        type="date"
        min={tomorrow()}
        {...bind('expires')}
      />
      <Commands
        lines={[
          [
            'openstack',
            'application',
            'credential',
            'create',
            ...optional('--expiration', expiry),
            ...operands(name || 'NAME'),
          ],
        ]}
        send={() => createCredential(name, expiry)}
      />
    </FormDialog>
  );
}

const KeyPairs = () => (
  <Table<KeyPair>
    rows={useCollection(keyPairs)}
    source={keyPairs}
    hasFilter
    empty={['key', p.access.noKeyPairs]}
    columns={[nameColumn('key'), textColumn(p.access.fingerprint, (row) => row.fingerprint)]}
    actions={(row) => [deleteAction(row, deleteKeyPair, true)]}
  />
);

function NewKeyPair() {
  const [{ name, publicKey }, bind] = useFields({ name: '', publicKey: '' });
  return (
    <FormDialog
      title={p.access.createKeyPair}
      errors={{ name: nameErrors, publicKey: ['public_key'] }}
      submit={() =>
        publicKey.trim() ? createKeyPair(name, publicKey.trim()) : generateKeyPair(name)
      }
    >
      <Field label={w.name} hint={p.hints.name} {...bind('name')} focus required />
      <Field
        label={p.servers.publicKey}
        hint={p.access.generateHint}
        {...bind('publicKey')}
        rows={4}
      />
    </FormDialog>
  );
}
