/** The form that adds or edits a lifecycle rule. */

import { emptyRule, isDated, valuesOf, withValues } from '../../api/buckets/lifecycle.ts';
import { addRule, replaceRule } from '../../api/buckets/rules.ts';
import { Checkbox, Field, FieldError, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import type { BucketProps } from './access.tsx';
import { ruleActions, ruleScope } from './rule-texts.ts';

export function LifecycleForm({ bucket, stored }: BucketProps & { readonly stored?: Element }) {
  const original = stored ?? emptyRule();
  const [values, bind] = useFields(valuesOf(original));
  const rule = withValues(original, values);
  const actions = ruleActions(rule);
  const words = p.buckets.ruleForm;
  const dated = isDated(original);
  const submit = async () => {
    if (actions.length === 0) throw new FieldError('expire', words.needsAction);
    if (values.removesMarkers && values.expire !== '')
      throw new FieldError('expire', words.markersOrExpiry);
    await (stored
      ? replaceRule(bucket, 'lifecycle', stored, rule)
      : addRule(bucket, 'lifecycle', rule));
  };
  return (
    <FormDialog
      title={stored ? p.buckets.editRule : p.buckets.addRule}
      button={stored ? w.save : p.buckets.addRule}
      kind="side broad"
      errors={{ tagKey: ['InvalidTag'] }}
      submit={submit}
    >
      <div class="field-row">
        <Field label={w.name} hint={p.hints.name} {...bind('name')} focus required />
        <Checkbox label={words.enabled} {...bind('isEnabled')} />
      </div>
      <fieldset class="field-row">
        <legend>{p.buckets.scope}</legend>
        <Field label={p.buckets.prefix} hint={p.hints.prefix} {...bind('prefix')} />
        <Field
          label={p.buckets.tagKey}
          hint={p.hints.tagKey}
          {...bind('tagKey')}
          required={values.tagValue !== ''}
        />
        <Field label={p.buckets.tagValue} hint={p.hints.tagValue} {...bind('tagValue')} />
        <Field
          label={words.sizeAbove}
          hint={p.hints.anySize}
          type="number"
          min={0}
          {...bind('sizeAbove')}
        />
        <Field
          label={words.sizeBelow}
          hint={p.hints.anySize}
          type="number"
          min={0}
          {...bind('sizeBelow')}
        />
      </fieldset>
      <fieldset class="field-row">
        <legend>{words.current}</legend>
        <Field
          hint={p.hints.expire}
          {...(dated
            ? { label: words.expireOn, type: 'date' }
            : { label: words.expireAfter, type: 'number', min: 1 })}
          {...bind('expire')}
        />
        <Field
          hint={p.hints.transition}
          {...(dated
            ? { label: words.transitionOn, type: 'date' }
            : { label: words.transitionAfter, type: 'number', min: 0 })}
          {...bind('transition')}
        />
        {values.transition !== '' && (
          <Field
            label={p.buckets.storageClass}
            hint={p.hints.storageClass}
            {...bind('storageClass')}
            required
          />
        )}
      </fieldset>
      <fieldset class="field-row">
        <legend>{words.noncurrent}</legend>
        <Field
          label={words.deleteAfter}
          hint={p.hints.noncurrent}
          type="number"
          min={1}
          {...bind('noncurrentExpire')}
          required={values.noncurrentKept !== ''}
        />
        <Field
          label={words.kept}
          hint={p.hints.kept}
          type="number"
          min={0}
          {...bind('noncurrentKept')}
        />
        <Field
          label={words.transitionAfter}
          hint={p.hints.noncurrent}
          type="number"
          min={0}
          {...bind('noncurrentTransition')}
        />
        {values.noncurrentTransition !== '' && (
          <Field
            label={p.buckets.storageClass}
            hint={p.hints.storageClass}
            {...bind('noncurrentClass')}
            required
          />
        )}
      </fieldset>
      <fieldset class="field-row">
        <legend>{words.cleanup}</legend>
        <Field
          label={words.abortAfter}
          hint={p.hints.abort}
          type="number"
          min={1}
          {...bind('abort')}
        />
        <Checkbox label={p.buckets.expiredMarkers} {...bind('removesMarkers')} />
      </fieldset>
      {actions.length > 0 && (
        <div class="notice">
          <strong>{ruleScope(rule).join(', ')}</strong>
          <ul class="bullets">
            {actions.map((text) => (
              <li key={text}>{text}</li>
            ))}
          </ul>
        </div>
      )}
      {stored && <small>{words.othersKept}</small>}
    </FormDialog>
  );
}
