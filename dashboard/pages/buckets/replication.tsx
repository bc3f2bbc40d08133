/** A bucket's replication: other regions, S3 replication rules, and container sync. */
import { type BucketInfo, setVersioning } from '../../api/buckets/buckets.ts';
import { buckets } from '../../api/buckets/listing.ts';
import { addReplicationRule, type ReplicationRule } from '../../api/buckets/replication.ts';
import { xmlAll, xmlText } from '../../api/buckets/requests.ts';
import { type BucketReplication, bucketReplicationOf, regions } from '../../api/cluster/regions.ts';
import { isOperator, sessionIdOf } from '../../api/session.ts';
import { lineText } from '../../components/command.tsx';
import { CodeBlock } from '../../components/copy.tsx';
import { Checkbox, Field, Select, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { Card, DetailList, Section } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { State } from '../../components/state.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { usePolling } from '../../live/use-polled.ts';
import { Copies } from '../cluster/copies.tsx';
import type { BucketProps } from './access.tsx';
import { ruleScope, ruleStatus } from './rule-texts.ts';
import { RuleTable } from './rules.tsx';

const localArn = 'arn:aws:s3:::';

export function ReplicationTab({ bucket, info }: BucketProps & { readonly info: BucketInfo }) {
  const [found, source] = useLoaded(bucket, () => bucketReplicationOf(bucket));
  usePolling(source);
  // The rules of an asynchronous bucket run at its home, so only that region knows their backlog.
  const isHome = found?.copies.every(
    ({ state, region }) => state !== 'local' || region === found.home,
  );
  const hasRegions = (useCollection(regions)?.length ?? 0) > 1;
  return (
    <>
      <LoadProblem of={source} />
      {found && found.copies.length > 0 && (
        <Section
          title={p.replication.regions}
          hint={`${p.replication.asynchronous(found.policy)} ${p.replication.lagHint}`}
        >
          {found.missing.length > 0 && (
            <p class="problem">{p.replication.lostCopies(found.missing.join(', '))}</p>
          )}
          <Copies copies={found.copies} home={found.home} />
        </Section>
      )}
      {found?.copies.length === 0 && hasRegions && (
        <Card title={p.replication.regions} hint={p.replication.onlyHere}>
          {isOperator() && (
            <CodeBlock
              text={lineText([
                'pileus',
                'policy',
                'apply',
                'POLICY',
                `AUTH_${sessionIdOf('project')}`,
                bucket,
              ])}
            />
          )}
        </Card>
      )}
      <RuleTable
        bucket={bucket}
        kind="replication"
        title={p.replication.rules}
        empty={p.replication.noRules}
        columns={{
          [w.status]: ruleStatus,
          [p.replication.priority]: (rule) => [xmlText(rule, 'Priority')],
          [p.buckets.scope]: ruleScope,
          [p.replication.destination]: (rule) => [xmlText(rule, 'Bucket').replace(localArn, '')],
          [p.replication.options]: ruleOptions,
        }}
        form={<NewReplicationRule bucket={bucket} />}
        summary={found && isHome && <RulesBacklog of={found.rules} />}
      />
      {info.syncTo && (
        <Card title={p.replication.containerSync}>
          <DetailList of={{ [p.replication.destination]: <bdi>{info.syncTo}</bdi> }} />
        </Card>
      )}
    </>
  );
}

/** An untranslated element is shown by its S3 name, so that no part of a rule is hidden. */
const ruleOptions = (rule: Element): readonly string[] =>
  xmlAll(
    rule,
    ':scope > :not(ID, Status, Priority, Filter, Prefix, Destination, SourceSelectionCriteria), SourceSelectionCriteria > *, Destination > :not(Bucket)',
  )
    .filter((option) => xmlText(option, ':scope > Status') !== 'Disabled')
    .map(
      ({ localName, textContent }) =>
        p.replication.ruleOptions[localName] ?? `${localName}: ${textContent}`,
    );

function RulesBacklog({ of }: { readonly of: BucketReplication['rules'] }) {
  const { caught_up, failing, error, pending_objects = 0 } = of;
  if (caught_up)
    return (
      <p>
        <State word={p.replication.noBacklog} kind="good" />
      </p>
    );
  return (
    <p class={failing ? 'problem' : 'notice'}>
      {pending_objects > 0
        ? p.replication.waiting(p.buckets.files(pending_objects))
        : p.replication.scanning}{' '}
      {failing && `${p.replication.states.failing}: ${error ?? p.replication.checkDestination}`}
    </p>
  );
}

function NewReplicationRule({ bucket }: BucketProps) {
  const others = useCollection(buckets)?.filter(({ name }) => name !== bucket) ?? [];
  const [{ target, ...rule }, bind] = useFields<ReplicationRule & { readonly target: string }>({
    name: '',
    target: '',
    arn: '',
    account: '',
    prefix: '',
    existing: true,
    markers: false,
  });
  // No bucket's name has a slash.
  const isOwn = target !== '/';
  const submit = async () => {
    for (const name of isOwn ? [bucket, target] : [bucket]) await setVersioning(name, true);
    await addReplicationRule(
      bucket,
      isOwn ? { ...rule, arn: localArn + target, account: '' } : rule,
    );
  };
  const { ruleOptions: labels } = p.replication;
  return (
    <FormDialog title={p.buckets.addRule} submit={submit}>
      <Field label={w.name} hint={p.hints.name} {...bind('name')} focus required />
      <Select
        label={p.replication.destination}
        hint={p.hints.replicaBucket}
        options={[
          { id: '', name: p.replication.chooseBucket },
          ...others,
          { id: '/', name: p.replication.elsewhere },
        ]}
        {...bind('target')}
        required
      />
      {!isOwn && (
        <>
          <Field
            label="ARN"
            placeholder={`${localArn}BUCKET`}
            hint={p.replication.arnHint}
            {...bind('arn')}
            required
          />
          <Field label={p.replication.account} hint={p.hints.replicaAccount} {...bind('account')} />
        </>
      )}
      <Field label={p.buckets.prefix} hint={p.hints.prefix} {...bind('prefix')} />
      <Checkbox label={labels.ExistingObjectReplication ?? ''} {...bind('existing')} />
      <Checkbox label={labels.DeleteMarkerReplication ?? ''} {...bind('markers')} />
      <p class="notice">{isOwn ? p.replication.versioningBoth : p.replication.versioningSource}</p>
    </FormDialog>
  );
}
