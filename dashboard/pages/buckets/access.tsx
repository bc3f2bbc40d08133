/** Who can read and write a bucket. */

import { useSignal } from '@preact/signals';
import {
  type AccessSettings,
  accessChanges,
  accessOf,
  accessSettingsOf,
  allowV2Links,
  type BucketAccess,
  blockFlags,
  chosenLevels,
  endLinks,
  type Grant,
  grantsOf,
  policyDocument,
  policyOf,
  setAccessLevel,
  setPolicy,
  setPublicAccessBlock,
  setSwiftAcls,
  setWebsite,
  websiteUrlOf,
} from '../../api/buckets/permissions.ts';
import { currentSession, may } from '../../api/session.ts';
import { Button } from '../../components/button.tsx';
import { Checkbox, Choice, Field, useFields, useSwitches } from '../../components/fields.tsx';
import { confirmAction, Form } from '../../components/form.tsx';
import type { IconName } from '../../components/icon.tsx';
import { Card, Section } from '../../components/layout.tsx';
import { PolicyEditor } from '../../components/policy-editor.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { State } from '../../components/state.tsx';
import { nameColumn, Table, textColumn } from '../../components/table.tsx';
import { notify } from '../../components/toasts.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { Holdings } from '../access/holdings.tsx';
import { AccessList } from './access-list.tsx';

export interface BucketProps {
  readonly bucket: string;
}

/** A list shows up to 100 badges, and each costs a request. */
const badgeDelayMs = 10_000;

export function AccessBadge({ bucket }: BucketProps) {
  const [access, source] = useLoaded(
    `${bucket} ${accessChanges.value}`,
    () => accessOf(bucket),
    badgeDelayMs,
  );
  if (source.problem.value) return <State word={w.unknown} kind="off" />;
  if (access === undefined) return null;
  const { level } = access;
  const icon = closedIcons[level];
  return icon === undefined ? (
    <State word={w.public} kind="working" icon="public" />
  ) : (
    <State word={p.buckets.openness[level]} kind="off" icon={icon} />
  );
}

const closedIcons: Partial<Record<BucketAccess['level'], IconName>> = {
  off: 'lock',
  links: 'link',
  'per-object': 'file',
};

interface AccessProps extends BucketProps {
  readonly access: BucketAccess;
}

export function AccessLevel({ bucket, access }: AccessProps) {
  // Links have a card of their own.
  const present = access.level === 'links' ? 'off' : access.level;
  const [{ level }, bind, , changed] = useFields<{ level: string }>({ level: present });
  const levels = new Set([
    'off',
    ...(present === 'list' ? [] : [present]),
    ...(present === 'custom' ? [] : chosenLevels),
  ] as const);
  const submit = async () => {
    // Saving Private also blocks public ACLs, which a new bucket still accepts.
    const isWanted = level === 'off' || chosenLevels.some((one) => one === changed.level);
    if (isWanted) await setAccessLevel(bucket, level);
  };
  return (
    <Form button={w.save} success={w.saved} submit={submit}>
      <Choice
        label={p.buckets.whoReads}
        options={[...levels].map((id) => ({
          id,
          name: p.buckets.openness[id],
          detail: p.buckets.opennessHints[id],
        }))}
        {...bind('level')}
      />
      {level === 'off' && access.level !== 'off' && <p class="notice">{p.buckets.linksStay}</p>}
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
        <>
          <div class="card">
            <AccessLevel key={access.level} bucket={bucket} access={access} />
          </div>
          <Card
            title={p.buckets.links}
            hint={p.buckets.linksHint}
            actions={<EndLinks bucket={bucket} />}
          >
            {access.refuses_v2_links && <AllowV2Links bucket={bucket} />}
            {may('buckets') && <Holdings bucket={bucket} kind="share-link" />}
          </Card>
          {(access.is_website || may('buckets')) && <Website bucket={bucket} access={access} />}
        </>
      )}
      <details onToggle={({ currentTarget }) => (isOpen.value = currentTarget.open)}>
        <summary>{p.buckets.advanced}</summary>
        {isOpen.value && <Mechanisms bucket={bucket} />}
      </details>
    </>
  );
}

function EndLinks({ bucket }: BucketProps) {
  const end = () => endLinks(bucket).then(() => notify(p.buckets.linksEnded));
  return (
    <Button icon="lock" do={() => confirmAction(p.buckets.endLinks, p.buckets.endLinksWhy, end)}>
      {p.buckets.endLinks}
    </Button>
  );
}

function AllowV2Links({ bucket }: BucketProps) {
  const allow = () =>
    confirmAction(p.buckets.allowV2, p.buckets.allowV2Why, () => allowV2Links(bucket));
  return (
    <>
      <p class="notice">{p.buckets.v2Refused}</p>
      <div>
        <Button icon="link" do={allow}>
          {p.buckets.allowV2}
        </Button>
      </div>
    </>
  );
}

function Website({ bucket, access: { level, is_website: isServed } }: AccessProps) {
  const publish = () =>
    confirmAction(
      p.buckets.publish,
      level === 'custom' ? p.buckets.siteLimited : p.buckets.websiteHint,
      () => setWebsite(bucket, true),
    );
  const unpublish = () =>
    confirmAction(p.buckets.unpublish, p.buckets.linksStay, () => setWebsite(bucket, false));
  return (
    <Card
      title={p.buckets.website}
      hint={p.buckets.websiteHint}
      actions={
        <Button icon={isServed ? 'lock' : 'public'} do={isServed ? unpublish : publish}>
          {isServed ? p.buckets.unpublish : p.buckets.publish}
        </Button>
      }
    >
      {isServed && <SiteLink bucket={bucket} />}
      {isServed && level !== 'read' && level !== 'list' && <LimitedSite bucket={bucket} />}
    </Card>
  );
}

function SiteLink({ bucket }: BucketProps) {
  const endpoint = currentSession.value?.s3.endpoint ?? '';
  const [address, source] = useLoaded(bucket, () => websiteUrlOf(bucket, endpoint));
  if (address === undefined) return <LoadProblem of={source} />;
  return (
    <a href={address} target="_blank" rel="noopener">
      {address}
    </a>
  );
}

/** With a policy, the level is `custom` whether or not the ACL opens the whole bucket. */
function LimitedSite({ bucket }: BucketProps) {
  const [settings, source] = useLoaded(bucket, () => accessSettingsOf(bucket));
  if (settings === undefined) return <LoadProblem of={source} />;
  if (settings.readAcl.includes('.r:*') && !settings.blocked.includes('IgnorePublicAcls'))
    return null;
  const open = () =>
    confirmAction(p.buckets.openSite, p.buckets.websiteHint, () => setAccessLevel(bucket, 'read'));
  return (
    <div class="notice title">
      <p>{p.buckets.siteLimited}</p>
      <div class="actions">
        <Button icon="public" do={open}>
          {p.buckets.openSite}
        </Button>
      </div>
    </div>
  );
}

function Mechanisms({ bucket }: BucketProps) {
  const [access, accessSource] = useLoaded(bucket, () => accessSettingsOf(bucket));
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
            save={(text) => setPolicy(bucket, text, policy)}
          />
        )}
      </Card>
      <LoadProblem of={accessSource} />
      {access && (
        <div class="columns" key={JSON.stringify(access)}>
          <PublicAccessBlock bucket={bucket} access={access} />
          {/* Swift shows ACLs only to the owners of an account. */}
          {may('buckets') && <SwiftAcls bucket={bucket} access={access} />}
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

interface SettingsProps extends BucketProps {
  readonly access: AccessSettings;
}

function PublicAccessBlock({ bucket, access }: SettingsProps) {
  const [bind, change] = useSwitches(blockFlags, access.blocked);
  return (
    <Card title={p.buckets.block}>
      <Form button={w.save} success={w.saved} submit={() => setPublicAccessBlock(bucket, change)}>
        <div>
          {blockFlags.map((flag) => (
            <Checkbox key={flag} label={p.buckets.blockFlags[flag]} {...bind(flag)} />
          ))}
        </div>
      </Form>
    </Card>
  );
}

function SwiftAcls({ bucket, access }: SettingsProps) {
  const [, bind, , changed] = useFields({
    read: access.readAcl.join(', '),
    write: access.writeAcl.join(', '),
  });
  return (
    <Card title="Swift ACL">
      <Form button={w.save} success={w.saved} submit={() => setSwiftAcls(bucket, changed)}>
        <Field label={p.buckets.readers} hint={p.buckets.readersHint} {...bind('read')} />
        <Field label={p.buckets.writers} hint={p.hints.writers} {...bind('write')} />
      </Form>
    </Card>
  );
}
