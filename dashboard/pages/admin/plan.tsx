/** The plan of a ring change. */
import { Fragment } from 'preact';
import { applyRingChange, type Plan, planOf, type RingRequest } from '../../api/cloud.ts';
import { PlanPreview } from '../../components/plan-preview.tsx';
import { duration, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';

export const RingPlan = ({ request }: { readonly request: RingRequest }) => (
  <PlanPreview
    title={p.cloud.plan}
    find={() => planOf(request)}
    show={(plan) => <PlanFacts plan={plan} />}
    begin={() => applyRingChange(request)}
  />
);

const PlanFacts = ({ plan }: { readonly plan: Plan }) => (
  <>
    <dl class="facts">
      <dt>{p.cloud.moves}</dt>
      <dd>{size(plan.bytes)}</dd>
      <dt>{p.cloud.takes}</dt>
      <dd>{duration(plan.seconds)}</dd>
      <dt>{p.cloud.parts}</dt>
      <dd>{w.home.of(String(plan.partitions_touched), String(plan.partitions))}</dd>
      {plan.devices.map(({ device, arriving_bytes, leaving_bytes }) => (
        <Fragment key={device}>
          <dt>{device}</dt>
          <dd>{p.cloud.flow(size(arriving_bytes), size(leaving_bytes))}</dd>
        </Fragment>
      ))}
    </dl>
    {plan.exposure.short_of_copies > 0 && (
      <p class="problem">{p.cloud.short(plan.exposure.short_of_copies)}</p>
    )}
    {plan.exposure.unwell.length > 0 && (
      <p class="problem">{p.cloud.unhealthy(plan.exposure.unwell.join(', '))}</p>
    )}
  </>
);
