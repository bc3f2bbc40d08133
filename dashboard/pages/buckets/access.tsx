/** Who can read and write a bucket. */

import { useSignal } from '@preact/signals';
import {
  accessChanges,
  accessOf,
  type BucketAccess,
  blockFlags,
  type Grant,
  grantsOf,
  isWebsite,
  parseAcl,
  policyDocument,
  policyOf,
  setAccessLevel,
  setPolicy,
  setPublicAccessBlock,
  setSwiftAcls,
  setWebsite,
} from '../../api/buckets/permissions.ts';
import { currentSession } from '../../api/session.ts';
import { Button } from '../../components/button.tsx';
import { Checkbox, Choice, Field, useFields } from '../../components/fields.tsx';
import { confirmAction, Form } from '../../components/form.tsx';
import { Card, Section } from '../../components/layout.tsx';
import { PolicyEditor } from '../../components/policy-editor.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { State } from '../../components/state.tsx';
import { nameColumn, Table, textColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { AccessList } from './access-list.tsx';

export interface BucketProps {
  readonly bucket: string;
}

/** A list shows up to 100 badges, and each costs three requests. */
const badgeDelayMs = 10_000;

export function AccessBadge({ bucket }: BucketProps) {
  const [access, source] = useLoaded(
    `${bucket} ${accessChanges.value}`,
    () => accessOf(bucket),
    badgeDelayMs,
  );
  if (source.problem.value || access?.level === 'unknown')
    return <State word={w.unknown} kind="off" />;
  if (access === undefined) return null;
  return access.level === 'closed' ? (
    <State word={p.buckets.openness.closed} kind="off" icon="lock" />
  ) : (
    <State word={w.public} kind="working" icon="public" />
  );
}

interface AccessProps extends BucketProps {
  readonly access: BucketAccess;
}

export function AccessLevel({ bucket, access }: AccessProps) {
  const [{ level }, bind] = useFields<{ level: string }>({ level: access.level });
  const levels =
    access.level === 'custom'
      ? (['closed', 'custom'] as const)
      : (['closed', 'read', 'list'] as const);
  return (
    <Form button={w.save} success={w.saved} submit={() => setAccessLevel(bucket, level)}>
      <Choice
        label={p.buckets.whoReads}
        options={levels.map((id) => ({
          id,
          name: p.buckets.openness[id],
          detail: p.buckets.opennessHints[id],
        }))}
        {...bind('level')}
      />
      {access.level === 'custom' && <p class="notice">{p.buckets.customWhy}</p>}
    </Form>
  );
}

export function AccessTab({ bucket }: BucketProps) {
  const [access, source] = useLoaded(bucket, () => accessOf(bucket));
  const isOpen = useSignal(false);
  return (
    <>
      <AccessList bucket={bucket} />
      <LoadProblem of={source} />
      {access && (
        <div class="card">
          <AccessLevel key={access.level} bucket={bucket} access={access} />
        </div>
      )}
      <Website bucket={bucket} />
      <details onToggle={({ currentTarget }) => (isOpen.value = currentTarget.open)}>
        <summary>{p.buckets.advanced}</summary>
        {isOpen.value && <Mechanisms bucket={bucket} access={access} />}
      </details>
    </>
  );
}

function Website({ bucket }: BucketProps) {
  const [isServed, source] = useLoaded(bucket, () => isWebsite(bucket));
  const address = `${currentSession.value?.s3.endpoint}/~${encodeURIComponent(bucket)}/`;
  const publish = () =>
    confirmAction(p.buckets.publish, p.buckets.websiteHint, () => setWebsite(bucket, true));
  return (
    <Card
      title={p.buckets.website}
      hint={p.buckets.websiteHint}
      actions={
        isServed !== undefined && (
          <Button
            icon={isServed ? 'lock' : 'public'}
            do={isServed ? () => setWebsite(bucket, false) : publish}
          >
            {isServed ? p.buckets.unpublish : p.buckets.publish}
          </Button>
        )
      }
    >
      <LoadProblem of={source} />
      {isServed && (
        <a href={address} target="_blank" rel="noopener">
          {address}
        </a>
      )}
    </Card>
  );
}

function Mechanisms({
  bucket,
  access,
}: BucketProps & { readonly access: BucketAccess | undefined }) {
  const [policy, policySource] = useLoaded(bucket, () => policyOf(bucket));
  const [grants, grantSource] = useLoaded(bucket, () => grantsOf(bucket));
  const arn = `arn:aws:s3:::${bucket}`;
  const templates = {
    [p.buckets.publicPrefix]: policyDocument({
      Effect: 'Allow',
      Principal: '*',
      Action: 's3:GetObject',
      Resource: `${arn}/public/*`,
    }),
    [p.buckets.otherProject]: policyDocument({
      Effect: 'Allow',
      Principal: { AWS: 'arn:aws:iam::PROJECT_ID:root' },
      Action: ['s3:GetObject', 's3:ListBucket'],
      Resource: [arn, `${arn}/*`],
    }),
  };
  return (
    <div class="stack">
      <Card title={p.buckets.policy}>
        <LoadProblem of={policySource} />
        {policy !== undefined && (
          <PolicyEditor
            key={policy}
            stored={policy}
            templates={templates}
            save={(text) => setPolicy(bucket, text)}
          />
        )}
      </Card>
      {access && (
        <div class="columns" key={JSON.stringify(access)}>
          <PublicAccessBlock bucket={bucket} access={access} />
          {access.level !== 'unknown' && <SwiftAcls bucket={bucket} access={access} />}
        </div>
      )}
      <Section title="S3 ACL">
        <Table<Grant>
          rows={grants}
          source={grantSource}
          columns={[nameColumn('users'), textColumn(p.access.permission, (row) => row.permission)]}
        />
      </Section>
    </div>
  );
}

function PublicAccessBlock({ bucket, access }: AccessProps) {
  const flags = useSignal(access.blocked);
  return (
    <Card title={p.buckets.block}>
      <Form
        button={w.save}
        success={w.saved}
        submit={() => setPublicAccessBlock(bucket, flags.value)}
      >
        <div>
          {blockFlags.map((flag) => (
            <Checkbox
              key={flag}
              label={p.buckets.blockFlags[flag]}
              value={flags.value.includes(flag)}
              set={(isOn) =>
                (flags.value = isOn
                  ? [...flags.value, flag]
                  : flags.value.filter((other) => other !== flag))
              }
            />
          ))}
        </div>
      </Form>
    </Card>
  );
}

function SwiftAcls({ bucket, access }: AccessProps) {
  const [{ read, write }, bind] = useFields({
    read: access.readAcl.join(', '),
    write: access.writeAcl.join(', '),
  });
  return (
    <Card title="Swift ACL">
      <Form
        button={w.save}
        success={w.saved}
        submit={() => setSwiftAcls(bucket, { readAcl: parseAcl(read), writeAcl: parseAcl(write) })}
      >
        <Field label={p.buckets.readers} hint={p.buckets.readersHint} {...bind('read')} />
        <Field label={p.buckets.writers} hint={p.hints.writers} {...bind('write')} />
      </Form>
    </Card>
  );
}
