/** The plan of a ring change. */
import { applyRingChange, type Plan, planOf, type RingRequest } from '../../api/cloud.ts';
import { Dialog, showDialog } from '../../components/dialog.tsx';
import { FormDialog } from '../../components/form.tsx';
import { DetailList } from '../../components/layout.tsx';
import { nameColumn, numberColumn, Table, textColumn } from '../../components/table.tsx';
import { textOf } from '../../components/toasts.tsx';
import { duration, integer, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { type DebouncedResult, useDebouncedRequest } from '../../live/use-debounced-request.ts';

export const showPlan = (request: RingRequest): void => showDialog(<RingPlan request={request} />);

export const showStartedPlan = (found: Plan): void =>
  showDialog(
    <Dialog title={p.cloud.plan} kind="side broad">
      <PlanAnswer of={{ found, refusal: undefined, isAwaited: false }} />
    </Dialog>,
  );

function RingPlan({ request }: { readonly request: RingRequest }) {
  const plan = useDebouncedRequest('plan', () => planOf(request));
  return (
    <FormDialog
      title={p.cloud.plan}
      kind="side broad"
      button={w.begin}
      disabled={plan.found === undefined || plan.found.kept_because !== undefined}
      submit={() => applyRingChange(plan.found?.lowers ? { ...request, force: true } : request)}
    >
      <PlanAnswer of={plan} />
    </FormDialog>
  );
}

export function PlanAnswer({
  of: { found: plan, refusal, isAwaited },
}: {
  readonly of: DebouncedResult<Plan>;
}) {
  if (refusal !== undefined)
    return (
      <p class="problem" role="alert">
        {textOf(refusal)}
      </p>
    );
  if (plan === undefined) return isAwaited ? <p class="muted">{w.loading} …</p> : null;
  const { short_of_copies, unwell, needed, policies_unusable } = plan.exposure;
  const rows = plan.devices.map((device) => ({ ...device, id: device.device }));
  return (
    <div class="stack">
      <DetailList
        of={{
          [p.cloud.moves]: size(plan.bytes),
          [p.cloud.takes]: duration(plan.seconds),
          [p.cloud.parts]: w.home.of(integer(plan.partitions_touched), integer(plan.partitions)),
        }}
      />
      {plan.kept_because && <p class="problem">{p.cluster.keptBecause(plan.kept_because)}</p>}
      {plan.lowers && (
        <p class="problem">{plan.lowers.replace(/^./, (first) => first.toUpperCase())}.</p>
      )}
      {needed.length > 0 && (
        <p class="problem">{p.cluster.neededAfter(needed.map(({ node }) => node))}</p>
      )}
      {policies_unusable.length > 0 && (
        <p class="problem">{p.cluster.policiesUnusable(policies_unusable.join(', '))}</p>
      )}
      {short_of_copies > 0 && <p class="problem">{p.cloud.short(short_of_copies)}</p>}
      {unwell.length > 0 && <p class="problem">{p.cloud.unhealthy(unwell.join(', '))}</p>}
      <details>
        <summary>{p.cluster.byDevice}</summary>
        <Table<(typeof rows)[number]>
          rows={rows}
          columns={[
            nameColumn('volume'),
            textColumn(p.cloud.machine, (row) => row.node),
            numberColumn(
              p.cluster.shareAfter,
              (row) => row.share_after,
              (share) => `${integer(100 * share)} %`,
            ),
            numberColumn(p.cluster.arriving, (row) => row.arriving_bytes, size),
            numberColumn(p.cluster.leaving, (row) => row.leaving_bytes, size),
          ]}
        />
      </details>
    </div>
  );
}
