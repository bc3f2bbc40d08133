/** The plan of a ring change. */
import { applyRingChange, type Plan, planOf, type RingRequest } from '../../api/cloud.ts';
import { Affected } from '../../components/affected.tsx';
import { Dialog, showDialog } from '../../components/dialog.tsx';
import { FormDialog } from '../../components/form.tsx';
import { DetailList } from '../../components/layout.tsx';
import { nameColumn, numberColumn, Table, textColumn } from '../../components/table.tsx';
import { textOf } from '../../components/toasts.tsx';
import { duration, integer, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { type DebouncedResult, useDebouncedRequest } from '../../live/use-debounced-request.ts';

export const showPlan = (request: RingRequest, working: readonly string[] = []): void =>
  showDialog(<RingPlan request={request} working={working} />);

export const showStartedPlan = (found: Plan): void =>
  showDialog(
    <Dialog title={p.cloud.moving} kind="side broad">
      <p>{p.cluster.started}</p>
      {found.kept_because && <p class="muted">{p.cluster.keptBecause(found.kept_because)}</p>}
      <PlanAnswer of={{ found, refusal: undefined, isAwaited: false }} />
    </Dialog>,
  );

/** The plan of a removal also says why the cloud needs the `working` devices. */
async function planWithNeed(request: RingRequest, working: readonly string[]): Promise<Plan> {
  const plan = await planOf(request);
  const need = working.length > 0 && (await planOf({ retire: working })).kept_because;
  return need ? { ...plan, kept_because: need } : plan;
}

function RingPlan({
  request,
  working,
}: {
  readonly request: RingRequest;
  readonly working: readonly string[];
}) {
  const plan = useDebouncedRequest('plan', () => planWithNeed(request, working));
  const { kept_because: need, lowers } = plan.found ?? {};
  const isRisky = (need ?? lowers) !== undefined;
  return (
    <FormDialog
      title={request.remove ? `${p.cloud.takeOut} ${request.remove.join(', ')}` : p.cloud.plan}
      kind="side broad"
      button={isRisky ? p.cluster.applyAnyway : w.begin}
      isDangerous={isRisky}
      disabled={plan.found === undefined}
      submit={() => applyRingChange(lowers ? { ...request, force: true } : request)}
    >
      <Affected label={p.cloud.devices} names={Object.keys(request.weights ?? {})} />
      {need && need !== lowers && <p class="problem">{p.cluster.neededBecause(need)}</p>}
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
  const { before = 0, after = 0, limit } = plan.replicas ?? {};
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
      {after !== before && <p>{p.cluster.replicasChange(before, after)}</p>}
      {limit && <p class="problem">{p.cluster.replicasLimited(limit.wanted, limit.because)}</p>}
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
