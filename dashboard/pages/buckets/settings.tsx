/** Details, tags, quota, Object Lock, CORS and event notifications of a bucket. */

import {
  type BucketInfo,
  changeDefaultRetention,
  type DefaultEncryption,
  type DefaultRetention,
  enableObjectLock,
  encryptionOf,
  objectLockOf,
  setBucketQuota,
  setEncryption,
} from '../../api/buckets/buckets.ts';
import { accessOf } from '../../api/buckets/permissions.ts';
import { xml, xmlAll, xmlTexts } from '../../api/buckets/requests.ts';
import { addRule, ruleDocumentOf } from '../../api/buckets/rules.ts';
import { Button } from '../../components/button.tsx';
import { Copyable } from '../../components/copy.tsx';
import { Dialog, showDialog } from '../../components/dialog.tsx';
import { Field, plainOptions, Select, splitList, useFields } from '../../components/fields.tsx';
import { confirmAction, Form, FormDialog } from '../../components/form.tsx';
import { Card, DetailList, Meter } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { SizeField } from '../../components/size-field.tsx';
import { formatDateTime, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { bucketHref } from '../../routes.ts';
import { parseSize, sizeText } from '../../sizes.ts';
import { AccessLevel, type BucketProps } from './access.tsx';
import { DeleteBucket } from './bulk.tsx';
import { ruleActions, ruleScope, ruleStatus } from './rule-texts.ts';
import { RuleTable } from './rules.tsx';
import { Tags } from './tags.tsx';

interface SettingsProps extends BucketProps {
  readonly info: BucketInfo;
}

export function SettingsTab({ bucket, info }: SettingsProps) {
  const [lock, lockSource] = useLoaded(bucket, () => objectLockOf(bucket));
  const [encryption, encryptionSource] = useLoaded(bucket, () => encryptionOf(bucket));
  const texts = (selector: string) => (rule: Element) => xmlTexts(rule, selector);
  return (
    <>
      <div class="columns">
        <Card
          title={w.details}
          actions={
            <Button
              kind="danger"
              icon="delete"
              do={() => showDialog(<DeleteBucket bucket={bucket} />)}
            >
              {p.buckets.deleteBucket}
            </Button>
          }
        >
          <LoadProblem of={encryptionSource} />
          <DetailList
            of={{
              ARN: <Copyable text={`arn:aws:s3:::${bucket}`} />,
              [w.created]: formatDateTime(info.created),
              [p.buckets.storagePolicy]: info.storagePolicy,
              [p.buckets.keep]: p.buckets.statuses[info.versioning],
              [p.buckets.defaultEncryption]: encryption !== undefined && encryptionText(encryption),
            }}
          />
          {encryption !== undefined && (
            <div>
              <Button icon="lock" do={() => setEncryption(bucket, encryption === null)}>
                {encryption === null ? p.buckets.encrypt : p.buckets.stopEncrypting}
              </Button>
            </div>
          )}
        </Card>
        <Tags of={{ bucket }} />
      </div>
      <div class="columns">
        <Quota key={`${info.quotaBytes} ${info.quotaCount}`} bucket={bucket} info={info} />
        <Card title={p.buckets.objectLock} hint={p.buckets.objectLockHint}>
          <LoadProblem of={lockSource} />
          {lock && (
            <DefaultRetentionForm key={JSON.stringify(lock)} bucket={bucket} stored={lock} />
          )}
          {lock === null && (
            <div>
              <Button
                icon="lock"
                do={() =>
                  confirmAction(p.buckets.enableLock, p.buckets.objectLockHint, () =>
                    enableObjectLock(bucket),
                  )
                }
              >
                {p.buckets.enableLock}
              </Button>
            </div>
          )}
        </Card>
      </div>
      <RuleTable
        bucket={bucket}
        kind="cors"
        title="CORS"
        empty={p.buckets.noCors}
        form={<NewCorsRule bucket={bucket} />}
        columns={{
          [p.buckets.origins]: texts('AllowedOrigin'),
          [p.buckets.methods]: texts('AllowedMethod'),
          [p.buckets.headers]: texts('AllowedHeader'),
          [p.buckets.exposed]: texts('ExposeHeader'),
        }}
      />
      <RuleTable
        bucket={bucket}
        kind="notification"
        title={p.buckets.notifications}
        empty={p.buckets.noNotifications}
        form={<NewNotification bucket={bucket} />}
        columns={{
          [p.buckets.target]: texts('Topic, Queue, CloudFunction'),
          [p.stacks.events]: texts('Event'),
          [p.buckets.scope]: (rule) =>
            xmlAll(rule, 'FilterRule').map((filter) => xmlTexts(filter, '*').join(': ')),
        }}
      />
    </>
  );
}

function encryptionText(encryption: DefaultEncryption | null): string {
  if (encryption === null) return w.none;
  const { algorithm, keyId } = encryption;
  return `${algorithm === 'AES256' ? 'SSE-S3' : 'SSE-KMS'} (${keyId || algorithm})`;
}

function Quota({ bucket, info }: SettingsProps) {
  const [, bind, , { bytes, count }] = useFields({
    bytes: info.quotaBytes === undefined ? '' : sizeText(info.quotaBytes),
    count: String(info.quotaCount ?? ''),
  });
  return (
    <Card title={p.buckets.quota} hint={p.buckets.quotaHint}>
      {info.quotaBytes !== undefined && (
        <Meter used={info.bytes} max={info.quotaBytes} format={size} />
      )}
      <Form
        isInline
        button={w.save}
        success={w.saved}
        submit={() =>
          setBucketQuota(bucket, {
            bytes: bytes && String(parseSize(bytes)),
            count,
          })
        }
      >
        <SizeField label={w.size} hint={p.hints.quotaBytes} {...bind('bytes')} />
        <Field
          label={w.objects}
          hint={p.hints.quotaCount}
          type="number"
          min={0}
          {...bind('count')}
        />
      </Form>
    </Card>
  );
}

function DefaultRetentionForm({
  bucket,
  stored,
}: BucketProps & { readonly stored: DefaultRetention }) {
  const [retention, bind, , changed] = useFields(stored);
  return (
    <Form button={w.save} success={w.saved} submit={() => changeDefaultRetention(bucket, changed)}>
      <Select
        label={p.buckets.defaultRetention}
        hint={p.buckets.modeHint}
        options={[{ id: '', name: w.none }, ...plainOptions(['GOVERNANCE', 'COMPLIANCE'])]}
        {...bind('mode')}
      />
      {retention.mode && (
        <Field
          label={retention.unit === 'Years' ? p.buckets.years : p.buckets.days}
          hint={p.hints.retention}
          type="number"
          min={1}
          {...bind('period')}
          required
        />
      )}
    </Form>
  );
}

const elements = (name: string, list: string): readonly Element[] =>
  splitList(list).map((value) => xml(name, value));

function NewCorsRule({ bucket }: BucketProps) {
  const [{ origins, methods, headers, exposed }, bind] = useFields({
    origins: '',
    methods: 'GET, HEAD',
    headers: '*',
    exposed: 'ETag',
  });
  return (
    <FormDialog
      title={p.buckets.addRule}
      submit={() =>
        addRule(
          bucket,
          'cors',
          xml(
            'CORSRule',
            ...elements('AllowedOrigin', origins),
            ...elements('AllowedMethod', methods.toUpperCase()),
            ...elements('AllowedHeader', headers),
            ...elements('ExposeHeader', exposed),
          ),
        )
      }
    >
      <Field
        label={p.buckets.origins}
        hint={p.hints.origins}
        placeholder="https://app.example.com"
        {...bind('origins')}
        focus
        required
      />
      <Field label={p.buckets.methods} hint={p.hints.methods} {...bind('methods')} required />
      <Field label={p.buckets.headers} hint={p.hints.headers} {...bind('headers')} />
      <Field label={p.buckets.exposed} hint={p.hints.exposed} {...bind('exposed')} />
    </FormDialog>
  );
}

function NewNotification({ bucket }: BucketProps) {
  const [{ target, events, prefix }, bind] = useFields({
    target: '',
    events: 's3:ObjectCreated:*, s3:ObjectRemoved:*',
    prefix: '',
  });
  return (
    <FormDialog
      title={p.buckets.addRule}
      submit={() =>
        addRule(
          bucket,
          'notification',
          xml(
            'QueueConfiguration',
            xml('Queue', target.trim()),
            ...elements('Event', events),
            prefix !== '' &&
              xml(
                'Filter',
                xml('S3Key', xml('FilterRule', xml('Name', 'prefix'), xml('Value', prefix))),
              ),
          ),
        )
      }
    >
      <Field
        label={p.buckets.target}
        hint={p.buckets.targetHint}
        {...bind('target')}
        focus
        required
      />
      <Field label={p.stacks.events} hint={p.hints.events} {...bind('events')} required />
      <Field label={p.buckets.prefix} hint={p.hints.prefix} {...bind('prefix')} />
    </FormDialog>
  );
}

/** Access and lifecycle at a glance, without leaving the list. */
export function QuickSettings({ bucket }: BucketProps) {
  const [access, source] = useLoaded(bucket, () => accessOf(bucket));
  const [lifecycle, ruleSource] = useLoaded(bucket, () => ruleDocumentOf(bucket, 'lifecycle'));
  const rules = xmlAll(lifecycle?.root, 'Rule');
  return (
    <Dialog title={bucket}>
      <LoadProblem of={source} />
      <div>{access && <AccessLevel key={access.level} bucket={bucket} access={access} />}</div>
      <Card
        title={p.buckets.rules}
        actions={
          <a class="button" href={`${bucketHref(bucket)}?tab=lifecycle`}>
            {w.edit}
          </a>
        }
      >
        <LoadProblem of={ruleSource} />
        {lifecycle && rules.length === 0 && <p class="muted">{p.buckets.noRules}</p>}
        <ul class="rows">
          {rules.map((rule, at) => (
            <li key={at}>
              <span>
                {ruleActions(rule).join('; ')}
                <br />
                <small>{[...ruleScope(rule), ...ruleStatus(rule)].join(' · ')}</small>
              </span>
            </li>
          ))}
        </ul>
      </Card>
    </Dialog>
  );
}
