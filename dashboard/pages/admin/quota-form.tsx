/** The quotas of a project, and the rate limits of the project and its buckets. */

import type { Project } from '../../api/identity.ts';
import {
  type QuotaName,
  type Quotas,
  quotaNames,
  quotasOf,
  setComputeQuotas,
  setObjectQuota,
  setVolumeQuotas,
} from '../../api/quotas.ts';
import { type RateChange, type RateLimits, rateLimitsOf, setRates } from '../../api/rate-limits.ts';
import { inSteps, type Step } from '../../api/steps.ts';
import { showDialog } from '../../components/dialog.tsx';
import { Field, Select, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { SizeField } from '../../components/size-field.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { bytesPer, parseSize, type SizeUnit, sizeIn, sizeText } from '../../sizes.ts';

interface QuotaFormProps {
  readonly project: Project;
  readonly stored: Quotas;
  readonly limits: RateLimits | undefined;
  /** The bucket whose rates are shown first; empty for the project. */
  readonly first: string;
}

type Values = Readonly<Record<string, string>>;

/** What the APIs count these quotas in. */
const units: Partial<Record<QuotaName, SizeUnit>> = {
  objectBytes: 'B',
  ram: 'MiB',
  gigabytes: 'GiB',
};

export async function showQuotaForm(project: Project, bucket = ''): Promise<void> {
  const [stored, limits] = await Promise.all([quotasOf(project.id), rateLimitsOf(project.id)]);
  showDialog(
    <QuotaForm
      project={project}
      stored={stored}
      limits={limits}
      first={limits?.has(bucket) ? bucket : ''}
    />,
  );
}

function QuotaForm({ project: { id, name }, stored, limits, first }: QuotaFormProps) {
  const names = quotaNames.filter((one) => stored[one] !== undefined);
  const rates = rateValues(limits ?? new Map());
  const [values, bind, , edited] = useFields<Values>({
    ...Object.fromEntries(names.map((one) => [one, quotaText(one, stored[one])])),
    ...rates,
    bucket: first,
  });
  const { bucket = '' } = values;
  const submit = async () => {
    const changed: Quotas = Object.fromEntries(
      names.filter((one) => one in edited).map((one) => [one, quotaIn(one, edited[one])]),
    );
    const { objectBytes, instances, cores, ram, volumes, gigabytes } = changed;
    const newRates = [...(limits?.keys() ?? [])].map((one) => [one, ratesIn(edited, one)] as const);
    // Only the compute API refuses a quota below the present use, so it comes first.
    await inSteps([
      (instances ?? cores ?? ram) !== undefined && [
        w.nav.servers,
        () => setComputeQuotas(id, changed),
      ],
      (volumes ?? gigabytes) !== undefined && [w.nav.volumes, () => setVolumeQuotas(id, changed)],
      objectBytes !== undefined && [w.home.uses.files, () => setObjectQuota(id, objectBytes)],
      ...newRates.map(
        ([one, to]): Step | false =>
          (to.requests !== undefined || to.bytes !== undefined) && [
            one ? `${p.identity.rates.title} (${one})` : p.identity.rates.title,
            () => setRates(id, one, to),
          ],
      ),
    ]);
  };
  return (
    <FormDialog
      title={p.identity.limitsOf(name)}
      button={w.save}
      success={w.saved}
      errors={Object.fromEntries(names.map((one) => [one, [one]]))}
      submit={submit}
    >
      {names.map((one) => {
        const field = { label: p.identity.quotas[one], hint: p.hints.limit, ...bind(one) };
        const step = units[one];
        return step ? (
          <SizeField key={one} {...field} step={step} />
        ) : (
          <Field key={one} {...field} type="number" min={0} max={2 ** 31 - 1} />
        );
      })}
      {limits && (
        <>
          <Select
            label={p.identity.rates.of}
            hint={p.hints.rateLimitsOf}
            options={[...limits.keys()].map((one) => ({
              id: one,
              name: one || p.identity.rates.project,
            }))}
            {...bind('bucket')}
          />
          <Field
            label={p.identity.rates.requests}
            hint={p.hints.rateLimit}
            type="number"
            min={1}
            {...bind(`requests/${bucket}`)}
          />
          <SizeField
            label={p.identity.rates.bytes}
            hint={p.hints.rateLimit}
            unit="MiB"
            min={1}
            {...bind(`bytes/${bucket}`)}
          />
        </>
      )}
    </FormDialog>
  );
}

function quotaText(name: QuotaName, quota = -1): string {
  const unit = units[name];
  return quota < 0 ? '' : unit ? sizeText(quota * bytesPer(unit)) : String(quota);
}

function quotaIn(name: QuotaName, text = ''): number {
  const unit = units[name];
  return text === '' ? -1 : unit ? sizeIn(unit, text) : Number(text);
}

const rateValues = (limits: RateLimits): Values =>
  Object.fromEntries(
    [...limits].flatMap(([bucket, { requests, bytes }]) => [
      [`requests/${bucket}`, requests],
      [`bytes/${bucket}`, bytes && sizeText(Number(bytes))],
    ]),
  );

/** Also checks the buckets whose fields are not shown. */
function ratesIn(edited: Partial<Values>, bucket: string): RateChange {
  const checked = (kind: string, read: (text: string) => number | undefined) => {
    const text = edited[`${kind}/${bucket}`];
    if (text === undefined) return undefined;
    if (text === '') return null;
    const rate = read(text) ?? 0;
    if (rate >= 1 && Number.isSafeInteger(rate)) return rate;
    throw new Error(p.identity.rates.invalid(bucket || p.identity.rates.project));
  };
  if (/(b|bits?|bps|b\/s|bit\/s)\s*$/.test(edited[`bytes/${bucket}`] ?? ''))
    throw new Error(p.identity.rates.notBits);
  return {
    requests: checked('requests', Number),
    bytes: checked('bytes', (text) => parseSize(text, 'MiB')),
  };
}
