/** The quotas of a project, and the rate limits of it and its buckets. */

import type { Project } from '../../api/identity.ts';
import { type Quotas, quotaNames, quotasOf, setQuotas } from '../../api/quotas.ts';
import { type RateLimits, type Rates, rateLimitsOf, setRateLimits } from '../../api/rate-limits.ts';
import { showDialog } from '../../components/dialog.tsx';
import { Field, Select, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';

interface QuotaFormProps {
  readonly project: Project;
  readonly stored: Quotas;
  readonly limits: RateLimits | undefined;
}

type Values = Readonly<Record<string, string>>;

/** What a field's 1 stands for. */
const units = { requests: 1, bytes: 1024 ** 2 };
const kinds = ['requests', 'bytes'] as const;
const fieldOf = (kind: keyof Rates, bucket: string) => `${kind}/${bucket}`;

export async function showQuotaForm(project: Project): Promise<void> {
  const [stored, limits] = await Promise.all([quotasOf(project.id), rateLimitsOf(project.id)]);
  showDialog(<QuotaForm project={project} stored={stored} limits={limits} />);
}

function QuotaForm({ project, stored, limits }: QuotaFormProps) {
  const names = quotaNames.filter((name) => stored[name] !== undefined);
  const shown = rateValues(limits ?? new Map());
  const [values, bind] = useFields<Values>({
    ...Object.fromEntries(names.map((name) => [name, String(stored[name])])),
    ...shown,
    bucket: '',
  });
  const submit = async () => {
    if (limits && Object.entries(shown).some(([name, value]) => values[name] !== value))
      await setRateLimits(project.id, limitsIn(values, [...limits.keys()]));
    await setQuotas(
      project.id,
      Object.fromEntries(names.map((name) => [name, Number(values[name])])),
    );
  };
  const number = { type: 'number', min: -1, step: 'any', required: true } as const;
  return (
    <FormDialog
      title={p.identity.limitsOf(project.name)}
      button={w.save}
      success={w.saved}
      errors={Object.fromEntries(names.map((name) => [name, new RegExp(`\\b${name}\\b`)]))}
      submit={submit}
    >
      <p class="muted">{p.identity.noLimit}</p>
      {names.map((name) => (
        <Field
          key={name}
          label={p.identity.quotas[name]}
          hint={p.hints.limit}
          {...number}
          {...bind(name)}
        />
      ))}
      {limits && (
        <Select
          label={p.identity.rates.of}
          hint={p.hints.rateLimitsOf}
          options={[...limits.keys()].map((id) => ({ id, name: id || p.identity.rates.project }))}
          {...bind('bucket')}
        />
      )}
      {limits &&
        kinds.map((kind) => (
          <Field
            key={kind}
            label={p.identity.rates[kind]}
            hint={p.hints.rateLimit}
            {...number}
            {...bind(fieldOf(kind, values.bucket ?? ''))}
          />
        ))}
    </FormDialog>
  );
}

function rateValues(limits: RateLimits): Values {
  const entries = [...limits].flatMap(([bucket, rates]) =>
    kinds.map((kind) => [
      fieldOf(kind, bucket),
      String(rates[kind] === '' ? -1 : Number(rates[kind]) / units[kind]),
    ]),
  );
  return Object.fromEntries(entries);
}

function limitsIn(values: Values, buckets: readonly string[]): RateLimits {
  const rateOf = (kind: keyof Rates, bucket: string) => {
    const typed = Number(values[fieldOf(kind, bucket)]);
    if (typed < 0) return '';
    const rate = Math.round(typed * units[kind]);
    if (rate >= 1 && Number.isSafeInteger(rate)) return String(rate);
    throw new Error(p.identity.rates.invalid);
  };
  return new Map(
    buckets.map((bucket) => [
      bucket,
      { requests: rateOf('requests', bucket), bytes: rateOf('bytes', bucket) },
    ]),
  );
}
