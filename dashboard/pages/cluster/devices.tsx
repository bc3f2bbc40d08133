/** The table of devices, and the form that adds a device. */

import { useRef } from 'preact/hooks';
import {
  addDevice,
  addDisks,
  applyRingChange,
  type Device,
  type Health,
  isMoving,
} from '../../api/cloud.ts';
import { lossOf } from '../../api/cluster/machines.ts';
import { inSteps } from '../../api/steps.ts';
import { operands } from '../../command-arguments.ts';
import { Commands } from '../../components/command.tsx';
import { Field, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { Meter, Section } from '../../components/layout.tsx';
import { KnownState } from '../../components/state.tsx';
import { nameColumn, Table } from '../../components/table.tsx';
import { integer, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { diskColumns } from './disks.tsx';
import { showLoss } from './loss.tsx';
import { deviceStateOf } from './machine-summary.tsx';
import { showPlan, showStartedPlan } from './plan.tsx';

const DeviceState = ({ of }: { readonly of: Device }) => (
  <KnownState
    of={deviceStateOf(of)}
    words={{ ...p.cloud.deviceStates, ...p.cluster.deviceStates }}
  />
);

/** The same weight per byte as the devices in use have. */
export function weightsFor(
  ids: readonly string[],
  devices: readonly Device[],
): Record<string, number> {
  const models = devices.filter(({ weight, sizeBytes }) => weight > 0 && sizeBytes > 0);
  const sum = (field: 'weight' | 'sizeBytes') =>
    models.reduce((total, one) => total + one[field], 0);
  const weightOf = (id: string) =>
    ((devices.find((one) => one.id === id)?.sizeBytes ?? 0) * sum('weight')) / sum('sizeBytes') ||
    sum('weight') / models.length ||
    100;
  return Object.fromEntries(ids.map((id) => [id, Number(weightOf(id).toPrecision(4))]));
}

export function Devices({ cloud }: { readonly cloud: Health }) {
  const disabled = isMoving(cloud.ring) || cloud.isWithoutController;
  const isShared = cloud.capacity.sharedFileSystems.length > 0;
  return (
    <Section title={p.cloud.devices} {...(isShared && { hint: p.cluster.sharedFileSystem })}>
      <Table<Device>
        rows={cloud.devices}
        isDense
        columns={[
          nameColumn('volume'),
          {
            title: w.status,
            kind: 'long',
            sort: deviceStateOf,
            cell: (row) => (
              <>
                <DeviceState of={row} /> {row.state === 'ok' && <small>{row.notice}</small>}
                {row.disk?.isSetAside && <small>{p.cluster.disks.setAside}</small>}
              </>
            ),
          },
          {
            title: p.cloud.machine,
            sort: (row) => row.node,
            cell: ({ node, zone, weight }) => (
              <>
                {node}{' '}
                <small class="line">
                  {p.cloud.zone} {zone} · {p.cloud.weight} {integer(weight)}
                </small>
              </>
            ),
          },
          ...diskColumns,
          {
            title: p.cloud.filled,
            sort: (row) => row.usedBytes,
            cell: (row) =>
              row.state !== 'failed' && (
                <Meter used={row.usedBytes} max={row.sizeBytes} format={size} />
              ),
          },
        ]}
        actions={({ id, weight, state }) => [
          state !== 'failed' && {
            label: p.cluster.ifItFails,
            disabled: cloud.isWithoutController,
            run: () => showLoss(id, () => lossOf('devices', id)),
          },
          {
            label: weight === 0 ? p.cloud.fill : p.cloud.empty,
            isInline: true,
            disabled,
            run: () =>
              showPlan({ weights: weight === 0 ? weightsFor([id], cloud.devices) : { [id]: 0 } }),
          },
          {
            label: p.cloud.takeOut,
            isInline: true,
            disabled,
            run: () => showPlan({ remove: [id] }, weight === 0 || state === 'failed' ? [] : [id]),
          },
        ]}
      />
    </Section>
  );
}

/**
 * Without a mount point, the form adds a folder for trials. Either way, the rebalance starts at
 * once.
 */
export function NewDevice({ cloud: { devices, machines } }: { readonly cloud: Health }) {
  const controller = machines.find((one) => one.controller)?.name ?? '';
  const isAlone = devices.every(({ node }) => node === controller);
  const [{ path }, bind] = useFields({ path: '' });
  const paths = path.split('\n').flatMap((line) => line.trim() || []);
  const send = () => (paths.length > 0 ? addDisks(paths) : addDevice());
  const hasFolder = useRef(false);
  const addFolder = async () => {
    if (!hasFolder.current) await addDevice();
    hasFolder.current = true;
  };
  const submit = async () => {
    if (paths.length === 0)
      return inSteps([
        [w.forms.device, addFolder],
        [p.cloud.moving, () => applyRingChange({}).then(showStartedPlan)],
      ]);
    const plan = await addDisks(paths);
    if (plan !== null) showStartedPlan(plan);
  };
  const lines =
    paths.length > 0
      ? [['pileus', 'disk', 'add', ...operands(...paths)]]
      : [
          ['pileus', 'ring', 'add-device'],
          ['pileus', 'ring', 'apply'],
        ];
  return (
    <FormDialog
      title={w.forms.device}
      errors={{ path: ['path', 'operator-invalid'] }}
      submit={submit}
    >
      {!isAlone && <p class="muted">{p.cluster.deviceOn(controller)}</p>}
      <Field
        label={p.cloud.paths}
        hint={p.hints.mountPoints}
        placeholder={p.cloud.usualPath}
        rows={3}
        {...bind('path')}
        focus
      />
      <Commands lines={lines} send={send} />
    </FormDialog>
  );
}
