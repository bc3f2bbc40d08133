/** Maintenance, draining and removal of a machine. Each shows its effect first. */

import type { Machine } from '../../api/cloud.ts';
import { type Health, isMoving, planOf } from '../../api/cloud.ts';
import { endMaintenance, removeMachine, startMaintenance } from '../../api/cluster/machines.ts';
import { isStorageOnly } from '../../api/session.ts';
import { optional } from '../../command-arguments.ts';
import type { ActionList } from '../../components/actions.tsx';
import { Commands } from '../../components/command.tsx';
import { showDialog } from '../../components/dialog.tsx';
import { Checkbox, Field, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { p } from '../../i18n/pages.ts';
import { useDebouncedRequest } from '../../live/use-debounced-request.ts';
import { weightsFor } from './devices.tsx';
import { Consequences } from './loss.tsx';
import { PlanAnswer, showPlan } from './plan.tsx';

interface MachineProps {
  readonly machine: Machine;
}

export function machineActions(cloud: Health, machine: Machine): ActionList {
  const { name, kind, devices, maintenance, controller } = machine;
  const hasMembers = cloud.machines.filter((one) => one.kind === 'member').length > 1;
  const isDrained = cloud.devices.every(({ node, weight }) => node !== name || weight === 0);
  const disabled = cloud.isWithoutController;
  return [
    hasMembers && {
      label: maintenance ? p.cluster.endMaintenance : p.cluster.maintenance,
      disabled,
      run: () =>
        maintenance ? endMaintenance(name) : showDialog(<StartMaintenance machine={machine} />),
    },
    devices.length > 0 &&
      devices.length < cloud.devices.length && {
        label: isDrained ? p.cloud.fill : p.cloud.empty,
        disabled: disabled || isMoving(cloud.ring),
        run: () =>
          showPlan({
            weights: isDrained
              ? weightsFor(devices, cloud.devices)
              : Object.fromEntries(devices.map((id) => [id, 0])),
          }),
      },
    (kind === 'member' ? !controller : kind === 'storage' && devices.length === 0) && {
      label: p.cloud.takeOut,
      isDangerous: true,
      disabled,
      run: () => showDialog(<RemoveMachine machine={machine} />),
    },
  ];
}

function StartMaintenance({ machine: { name, kind, controller, ifLost } }: MachineProps) {
  const [{ reason, leaveServers }, bind] = useFields({ reason: '', leaveServers: false });
  const submit = () => startMaintenance(name, reason, leaveServers);
  const hasServers = !isStorageOnly() && kind !== 'storage';
  // The controller and servers move away first, so only the effect on data applies.
  const consequences = ifLost.consequences.filter(({ subject }) => subject === 'storage');
  return (
    <FormDialog
      title={`${p.cluster.maintenance}: ${name}`}
      button={p.cluster.startMaintenance}
      submit={submit}
    >
      <ul class="bullets">
        <li>{p.cluster.noDataMoves}</li>
        {controller && <li>{p.cluster.controllerMoves}</li>}
        {hasServers && !leaveServers && <li>{p.cluster.serversMove}</li>}
      </ul>
      {consequences.length > 0 && (
        <div class="notice">
          <h3>{p.cluster.whileOff}</h3>
          <Consequences of={{ ...ifLost, consequences }} />
        </div>
      )}
      <Field label={p.cluster.reason} hint={p.hints.reason} {...bind('reason')} focus />
      {hasServers && <Checkbox label={p.cluster.leaveServers} {...bind('leaveServers')} />}
      <Commands
        lines={[
          [
            'pileus',
            'maintenance',
            'start',
            name,
            ...optional('--reason', reason),
            ...(leaveServers ? ['--leave-servers'] : []),
          ],
        ]}
        send={submit}
      />
    </FormDialog>
  );
}

function RemoveMachine({ machine: { name, kind, devices } }: MachineProps) {
  const [{ keepSecrets }, bind] = useFields({ keepSecrets: false });
  const plan = useDebouncedRequest(devices.length > 0 ? name : undefined, () =>
    planOf({ remove: devices }),
  );
  const force = plan.found?.lowers !== undefined;
  const submit = () => removeMachine(name, { force, keepSecrets });
  const options = [...(force ? ['--force'] : []), ...(keepSecrets ? ['--keep-secrets'] : [])];
  return (
    <FormDialog
      title={p.cluster.remove(name)}
      isDangerous
      disabled={plan.isAwaited}
      submit={submit}
    >
      <p>{p.cluster.removeWhy}</p>
      {kind === 'member' && (
        <>
          <p>{p.cluster.removeSecrets}</p>
          <Checkbox label={p.cluster.keepSecrets} {...bind('keepSecrets')} />
        </>
      )}
      <PlanAnswer of={plan} />
      <Commands lines={[['pileus', 'node', 'remove', name, ...options]]} send={submit} />
    </FormDialog>
  );
}
