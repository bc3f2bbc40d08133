/** Lifecycle rules, with every filter and action, and incomplete multipart uploads. */

import { xml, xmlAll, xmlText, xmlTexts } from '../../api/buckets/requests.ts';
import { addRule } from '../../api/buckets/rules.ts';
import { abortUpload, type IncompleteUpload, listUploads } from '../../api/buckets/uploads.ts';
import { Field, optionsOf, Select, useFields } from '../../components/fields.tsx';
import { confirmedDelete, FormDialog } from '../../components/form.tsx';
import { Section } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { nameColumn, Table, timeColumn } from '../../components/table.tsx';
import { size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import type { BucketProps } from './access.tsx';
import { RuleTable } from './rules.tsx';

export function ruleScope(rule: Element): readonly string[] {
  const filters = [
    ...xmlTexts(rule, 'Prefix')
      .filter(Boolean)
      .map((prefix) => `${p.buckets.prefix}: ${prefix}`),
    ...xmlAll(rule, 'Tag').map(
      (tag) => `${p.buckets.tag}: ${xmlText(tag, 'Key')}=${xmlText(tag, 'Value')}`,
    ),
    ...xmlTexts(rule, 'ObjectSizeGreaterThan').map((bytes) => `${w.size} > ${size(Number(bytes))}`),
    ...xmlTexts(rule, 'ObjectSizeLessThan').map((bytes) => `${w.size} < ${size(Number(bytes))}`),
  ];
  return filters.length > 0 ? filters : [p.buckets.allObjects];
}

const parameterTexts: Readonly<Record<string, (value: string) => string>> = {
  Date: (date) => p.buckets.fromDate(date.slice(0, 10)),
  StorageClass: (name) => `→ ${name}`,
  NewerNoncurrentVersions: p.buckets.keepingNewest,
};

/** An untranslated element is shown by its S3 name, so that no part of a rule is hidden. */
export const ruleActions = (rule: Element): readonly string[] =>
  xmlAll(rule, ':scope > :not(ID, Status, Filter, Prefix)').map((action) => {
    const markers = xmlText(action, 'ExpiredObjectDeleteMarker');
    if (markers && action.children.length === 1)
      return `${p.buckets.expiredMarkers}: ${markers === 'true' ? w.yes : w.no}`;
    const parameters = [...action.children].map(({ localName, textContent }) =>
      localName.includes('Days')
        ? p.buckets.after(Number(textContent))
        : (parameterTexts[localName]?.(textContent ?? '') ?? `${localName}=${textContent}`),
    );
    return [p.buckets.ruleActions[action.localName] ?? action.localName, ...parameters].join(' ');
  });

export const ruleStatus = (rule: Element): readonly string[] =>
  xmlTexts(rule, ':scope > Status').map((status) => p.buckets.statuses[status] ?? status);

export function LifecycleTab({ bucket }: BucketProps) {
  const [uploads, source] = useLoaded(bucket, () => listUploads(bucket));
  return (
    <>
      <RuleTable
        bucket={bucket}
        kind="lifecycle"
        title={p.buckets.rules}
        empty={p.buckets.noRules}
        columns={{
          [w.status]: ruleStatus,
          [p.buckets.scope]: ruleScope,
          [p.buckets.whatEnds]: ruleActions,
        }}
        form={<NewLifecycleRule bucket={bucket} />}
      />
      <LoadProblem of={source} />
      {uploads !== undefined && uploads.length > 0 && (
        <Section title={p.buckets.incomplete} hint={p.buckets.brokenOffWhy}>
          <Table<IncompleteUpload>
            rows={uploads}
            columns={[nameColumn('upload'), timeColumn(w.created, (row) => row.started)]}
            actions={({ id, name }) => [
              confirmedDelete(name, p.buckets.abortWhy, () => abortUpload(bucket, name, id)),
            ]}
          />
        </Section>
      )}
    </>
  );
}

function NewLifecycleRule({ bucket }: BucketProps) {
  const [{ name, action, days, storageClass, prefix, tagKey, tagValue }, bind] = useFields({
    name: '',
    action: 'Expiration',
    days: '30',
    storageClass: 'STANDARD_IA',
    prefix: '',
    tagKey: '',
    tagValue: '',
  });
  const isTransition = action.endsWith('Transition');
  const unit = action.startsWith('Noncurrent')
    ? 'NoncurrentDays'
    : action.startsWith('Abort')
      ? 'DaysAfterInitiation'
      : 'Days';
  const tag = tagKey !== '' && xml('Tag', xml('Key', tagKey), xml('Value', tagValue));
  const filter =
    tag && prefix ? xml('And', xml('Prefix', prefix), tag) : tag || xml('Prefix', prefix);
  const rule = xml(
    'Rule',
    xml('ID', name),
    xml('Filter', filter),
    xml('Status', 'Enabled'),
    xml(action, xml(unit, days), isTransition && xml('StorageClass', storageClass)),
  );
  return (
    <FormDialog
      title={p.buckets.addRule}
      errors={{ name: /\bID\b/, days: /days/i, tagKey: /\btags?\b/i }}
      submit={() => addRule(bucket, 'lifecycle', rule)}
    >
      <Field label={w.name} {...bind('name')} focus required />
      <Select
        label={p.buckets.whatEnds}
        options={optionsOf(p.buckets.ruleActions)}
        {...bind('action')}
      />
      <Field label={p.buckets.days} type="number" min={1} {...bind('days')} required />
      {isTransition && <Field label={p.buckets.storageClass} {...bind('storageClass')} required />}
      <Field label={p.buckets.prefix} {...bind('prefix')} />
      <Field label={p.buckets.tagKey} {...bind('tagKey')} required={tagValue !== ''} />
      <Field label={p.buckets.tagValue} {...bind('tagValue')} />
      <p class="notice">
        {ruleScope(rule).join(', ')} · {ruleActions(rule)}
      </p>
    </FormDialog>
  );
}
