/** The project's buckets. */

import { useRef } from 'preact/hooks';
import {
  configureBucket,
  createBucket,
  findBuiltInCode,
  isNameTaken,
  storagePolicies,
} from '../../api/buckets/buckets.ts';
import { type Bucket, buckets } from '../../api/buckets/listing.ts';
import { sessionIdOf } from '../../api/session.ts';
import { operands, option } from '../../command-arguments.ts';
import { Commands } from '../../components/command.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Checkbox, Field, FieldError, Select, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { Page } from '../../components/layout.tsx';
import { nameColumn, numberColumn, Table } from '../../components/table.tsx';
import { textOf } from '../../components/toasts.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { bucketHref } from '../../routes.ts';
import { ConnectButton, connectTo } from '../access/key-choice.tsx';
import { AccessBadge } from './access.tsx';
import { DeleteBucket } from './bulk.tsx';
import { QuickSettings } from './settings.tsx';

export function Buckets() {
  const rows = useCollection(buckets);
  return (
    <Page
      title={w.nav.buckets}
      actions={<ConnectButton />}
      create={{ label: w.forms.bucket, form: <NewBucket /> }}
    >
      <Table<Bucket>
        rows={rows}
        source={buckets}
        hasFilter
        empty={['bucket', p.buckets.empty]}
        columns={[
          nameColumn('bucket', ({ name }) => bucketHref(name)),
          { title: p.buckets.tabs.access, cell: ({ name }) => <AccessBadge bucket={name} /> },
          numberColumn(w.objects, (row) => row.count),
          numberColumn(w.size, (row) => row.bytes, size),
        ]}
        actions={({ name }) => [
          {
            label: p.buckets.quickSettings,
            icon: 'settings',
            run: () => showDialog(<QuickSettings bucket={name} />),
          },
          {
            label: p.buckets.connect,
            icon: 'connect',
            needs: 'nothing',
            run: () => connectTo(name),
          },
          {
            label: w.delete,
            icon: 'delete',
            isInline: true,
            run: () => showDialog(<DeleteBucket bucket={name} />),
          },
        ]}
      />
    </Page>
  );
}

function NewBucket() {
  const policies = useCollection(storagePolicies) ?? [];
  const usual = policies.find((one) => one.default)?.id ?? '';
  const [values, bind] = useFields({
    name: '',
    policy: usual,
    versioning: false,
    objectLock: false,
  });
  const spec = { ...values, policy: values.policy === usual ? '' : values.policy };
  const code = findBuiltInCode(spec.policy);
  const created = useRef('');
  const create = async () => {
    if (
      !/^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/.test(spec.name) ||
      /\.[.-]|-\.|^\d+(\.\d+){3}$/.test(spec.name)
    )
      throw new FieldError('name', `${p.buckets.invalidName} ${p.buckets.nameRules}`);
    // S3 lets an owner create a bucket again, and resets its ACL.
    if (await isNameTaken(spec.name)) throw new FieldError('name', p.buckets.keyExists(spec.name));
    await createBucket(spec);
    created.current = spec.name;
  };
  const submit = async () => {
    if (created.current !== spec.name) await create();
    await configureBucket(spec).catch((cause: unknown) => {
      throw new Error(`${p.buckets.notConfigured(spec.name)} ${textOf(cause)}`, { cause });
    });
  };
  const name = spec.name || 'NAME';
  const s3api = (command: string, ...rest: readonly string[]) => [
    'aws',
    's3api',
    command,
    ...option('--bucket', name),
    ...rest,
  ];
  const project = option('--project', sessionIdOf('project'));
  const creation = code
    ? ['pileus', 'bucket', 'create', `--erasure=${code.k}+${code.m}`, ...project, ...operands(name)]
    : spec.policy
      ? [
          'openstack',
          'container',
          'create',
          ...option('--storage-policy', spec.policy),
          ...operands(name),
        ]
      : s3api('create-bucket');
  return (
    <FormDialog
      title={w.forms.bucket}
      submit={submit}
      errors={{ name: ['InvalidBucketName', 'BucketAlreadyExists', 'BucketAlreadyOwnedByYou'] }}
    >
      <Field label={w.name} hint={p.buckets.nameRules} {...bind('name')} focus required />
      {policies.length > 1 && (
        <Select
          label={p.buckets.storagePolicy}
          hint={p.hints.storagePolicy}
          options={policies}
          {...bind('policy')}
        />
      )}
      <div>
        <Checkbox label={p.buckets.keep} {...bind('versioning')} />
        <small>{p.buckets.versioningHint}</small>
      </div>
      <div>
        <Checkbox label={p.buckets.objectLock} {...bind('objectLock')} />
        <small>{p.buckets.objectLockHint}</small>
      </div>
      <Commands
        lines={[
          creation,
          ...(spec.versioning || spec.objectLock
            ? [s3api('put-bucket-versioning', '--versioning-configuration', 'Status=Enabled')]
            : []),
          ...(spec.objectLock
            ? [
                s3api(
                  'put-object-lock-configuration',
                  '--object-lock-configuration',
                  'ObjectLockEnabled=Enabled',
                ),
              ]
            : []),
        ]}
        send={() => createBucket({ ...spec, name })}
      />
    </FormDialog>
  );
}
