/** One more disk for data: added first, and filled once its plan is agreed to. */
import { useSignal } from '@preact/signals';
import { addDevice, type Device, type RingRequest } from '../../api/cloud.ts';
import { Commands } from '../../components/command.tsx';
import { Field } from '../../components/form.tsx';
import { InlineForm } from '../../components/inline-form.tsx';
import { p } from '../../i18n/pages.ts';

interface NewProps {
  readonly devices: readonly Device[];
  readonly ask: (wish: RingRequest) => void;
}

export function NewDevice({ devices, ask }: NewProps) {
  const path = useSignal('');
  const zone = useSignal('');
  // A zone of its own keeps its copies apart from all others.
  const next = String(Math.max(0, ...devices.map((device) => device.zone)) + 1);
  const chosen = zone.value || next;
  const weight = Math.max(100, ...devices.map((device) => device.weight));
  const add = async () => {
    const name = await addDevice(Number(chosen), path.value);
    path.value = '';
    ask({ weights: { [name]: weight } });
  };
  return (
    <>
      <InlineForm at="below" button={p.cloud.add} do={add}>
        <Field
          label={p.cloud.path}
          placeholder={p.cloud.usualPath}
          value={path.value}
          set={(value) => (path.value = value)}
        />
        <Field
          label={p.cloud.zone}
          type="number"
          min={1}
          value={chosen}
          set={(value) => (zone.value = value)}
        />
      </InlineForm>
      <Commands
        lines={[['pileus', 'device', 'add', '--zone', chosen, '--path', path.value || '/mnt/disk']]}
        send={() => addDevice(Number(chosen), path.value)}
      />
    </>
  );
}
