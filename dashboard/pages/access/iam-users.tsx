/** IAM users: access keys with a name, a scope and an expiry. */

import { buckets } from '../../api/buckets/listing.ts';
import { policyDocument } from '../../api/buckets/permissions.ts';
import {
  createIamKey,
  createIamUser,
  defaultPolicyName,
  deleteIamUser,
  type IamUser,
  type IamUserDetails,
  iam,
  iamUserDetails,
  iamUsers,
  inlinePoliciesOf,
} from '../../api/iam.ts';
import { Button } from '../../components/button.tsx';
import { CodeBlock } from '../../components/copy.tsx';
import { Dialog, showDialog } from '../../components/dialog.tsx';
import {
  Choice,
  Field,
  optionsOf,
  plainOptions,
  Select,
  tomorrow,
  useFields,
} from '../../components/fields.tsx';
import { confirmedDelete, FormDialog } from '../../components/form.tsx';
import { Card, DetailList, Section } from '../../components/layout.tsx';
import { Name } from '../../components/name.tsx';
import { PolicyEditor } from '../../components/policy-editor.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { EnabledState } from '../../components/state.tsx';
import { nameColumn, Table, textColumn, timeColumn } from '../../components/table.tsx';
import { formatDateTime, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { Connect } from './connect.tsx';
import { scopesIn } from './policy-scope.ts';

export const IamUsers = () => (
  <Table<IamUser>
    rows={useCollection(iamUsers)}
    source={iamUsers}
    hasFilter
    empty={['users', p.access.noIamUsers]}
    columns={[
      nameColumn('user'),
      { title: p.access.ownPolicies, cell: ({ name }) => <Scopes user={name} /> },
      textColumn('ARN', (row) => row.arn),
      timeColumn(w.created, (row) => row.created),
    ]}
    actions={({ name }) => [
      {
        label: w.edit,
        icon: 'edit',
        isInline: true,
        run: () => showDialog(<IamUserDialog name={name} />),
      },
      confirmedDelete(name, p.access.deleteIamUserWhy, () => deleteIamUser(name)),
    ]}
  />
);

/** Each row costs requests. */
const scopeDelayMs = 10_000;

function Scopes({ user }: { readonly user: string }) {
  const [policies, source] = useLoaded(user, () => inlinePoliciesOf(user), scopeDelayMs);
  if (policies === undefined) return source.problem.value ? w.unknown : null;
  return (
    <ul class="plain">
      {scopesIn(policies.map(({ text }) => text)).map(({ bucket, until }) => (
        <li key={`${bucket} ${until}`}>
          <Name of={bucket === '*' ? p.access.allBuckets : bucket} />{' '}
          {until && <small>{p.access.until(formatDateTime(until))}</small>}
        </li>
      ))}
    </ul>
  );
}

const readActions = [
  's3:GetObject',
  's3:GetObjectTagging',
  's3:ListBucket',
  's3:GetBucketLocation',
];

const writeActions = [
  's3:PutObject',
  's3:PutObjectTagging',
  's3:DeleteObject',
  's3:AbortMultipartUpload',
  's3:ListMultipartUploadParts',
  's3:ListBucketMultipartUploads',
];

export function NewIamUser({ bucket: chosen }: { readonly bucket?: string }) {
  const all = useCollection(buckets);
  const [{ name, bucket, permission, expires }, bind] = useFields({
    name: '',
    bucket: chosen ?? all?.[0]?.id ?? '',
    permission: 'write',
    expires: '',
  });
  // A Swift container's name may contain wildcards.
  const arn = `arn:aws:s3:::${bucket.replace(/[*?$]/g, (special) => `\${${special}}`)}`;
  const policy = policyDocument({
    Effect: 'Allow',
    Action: [
      ...readActions,
      ...(permission === 'write' ? writeActions : []),
      ...(bucket ? [] : ['s3:ListAllMyBuckets']),
    ],
    Resource: bucket ? [arn, `${arn}/*`] : '*',
    ...(expires && { Condition: { DateLessThan: { 'aws:CurrentTime': `${expires}T00:00:00Z` } } }),
  });
  const submit = async () =>
    showDialog(
      <Connect
        accessKey={await createIamUser(name, policy, bucket)}
        bucket={bucket || undefined}
        isShownOnce
      />,
    );
  return (
    <FormDialog
      title={p.access.createIamUser}
      submit={submit}
      disabled={all === undefined && chosen === undefined}
      errors={{ name: ['EntityAlreadyExists', 'ValidationError'] }}
    >
      <LoadProblem of={buckets} />
      <Field label={w.name} hint={p.hints.iamName} {...bind('name')} focus required />
      <Select
        label={p.buckets.scope}
        hint={bucket ? p.hints.iamBucket : p.hints.iamAllBuckets}
        options={[
          ...(all ?? plainOptions(chosen ? [chosen] : [])),
          { id: '', name: p.access.allBuckets },
        ]}
        {...bind('bucket')}
      />
      <Choice
        label={p.access.permission}
        options={optionsOf(p.access.permissions)}
        {...bind('permission')}
      />
      <Field
        label={p.secrets.endsOn}
        hint={p.hints.expires}
        type="date"
        min={tomorrow()}
        {...bind('expires')}
      />
      <details>
        <summary>{p.buckets.policyJson}</summary>
        <CodeBlock text={policy} />
      </details>
    </FormDialog>
  );
}

function IamUserDialog({ name: UserName }: { readonly name: string }) {
  const [user, source] = useLoaded(UserName, () => iamUserDetails(UserName));
  const policies =
    user?.policies.length === 0 ? [{ name: defaultPolicyName, text: '' }] : user?.policies;
  return (
    <Dialog title={UserName} kind="side broad">
      <DetailList
        of={{
          [p.access.attachedPolicies]: user?.attached.join(', '),
          [p.access.groups]: user?.groups.join(', '),
        }}
      />
      <Section
        title={p.access.s3}
        actions={
          <Button
            icon="add"
            do={async () =>
              showDialog(<Connect accessKey={await createIamKey(UserName)} isShownOnce />)
            }
          >
            {w.forms.accessKey}
          </Button>
        }
      >
        <Table<IamUserDetails['keys'][number]>
          rows={user?.keys}
          source={source}
          empty={['key', p.access.noKeys]}
          columns={[
            { ...nameColumn('key'), title: p.access.keyId },
            {
              title: w.status,
              cell: (row) => <EnabledState isEnabled={row.status === 'Active'} />,
            },
            timeColumn(w.created, (row) => row.created),
            timeColumn(p.access.lastUsed, (row) => row.lastUsed),
          ]}
          actions={({ id, status }) => [
            {
              label: status === 'Active' ? w.disable : w.enable,
              isInline: true,
              run: () =>
                iam('UpdateAccessKey', {
                  UserName,
                  AccessKeyId: id,
                  Status: status === 'Active' ? 'Inactive' : 'Active',
                }),
            },
            confirmedDelete(id, w.irreversible, () =>
              iam('DeleteAccessKey', { UserName, AccessKeyId: id }),
            ),
          ]}
        />
      </Section>
      {policies?.map(({ name: PolicyName, text }) => (
        <Card key={PolicyName} title={PolicyName}>
          <PolicyEditor
            key={text}
            stored={text}
            save={(PolicyDocument) =>
              PolicyDocument.trim()
                ? iam('PutUserPolicy', { UserName, PolicyName, PolicyDocument })
                : iam('DeleteUserPolicy', { UserName, PolicyName })
            }
          />
        </Card>
      ))}
    </Dialog>
  );
}
