import { useSignal } from '@preact/signals';
import { extendVolume, type Volume } from '../../api/volumes.ts';
import { operands } from '../../command-words.ts';
import { Button } from '../../components/button.tsx';
import { Commands } from '../../components/command.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Field } from '../../components/form.tsx';
import { p } from '../../i18n/pages.ts';

interface GrowProps {
  readonly volume: Volume;
  readonly close: () => void;
}

export function ExtendVolume({ volume: { id, name, size }, close }: GrowProps) {
  const wanted = useSignal(String(size + 1));
  return (
    <Dialog title={p.volumes.grow} kind="middle" close={close}>
      <Field
        label={p.volumes.size}
        type="number"
        min={size + 1}
        value={wanted.value}
        set={(value) => (wanted.value = value)}
        focus
      />
      <Button
        kind="main"
        disabled={!(Number(wanted.value) > size)}
        do={() => extendVolume(id, Number(wanted.value)).then(close)}
      >
        {p.volumes.grow}
      </Button>
      <Commands
        lines={[['openstack', 'volume', 'set', '--size', wanted.value, ...operands(name || id)]]}
        send={() => extendVolume(id, Number(wanted.value))}
      />
    </Dialog>
  );
}
