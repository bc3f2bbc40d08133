import { useSignal } from '@preact/signals';
import { growVolume, type Volume } from '../../api/volumes.ts';
import { operands } from '../../command-words.ts';
import { Button } from '../../parts/button.tsx';
import { Commands } from '../../parts/command.tsx';
import { Dialog } from '../../parts/dialog.tsx';
import { Field } from '../../parts/form.tsx';
import { p } from '../../words/pages.ts';

interface GrowProps {
  readonly volume: Volume;
  readonly close: () => void;
}

export function Grow({ volume: { id, name, size }, close }: GrowProps) {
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
        do={() => growVolume(id, Number(wanted.value)).then(close)}
      >
        {p.volumes.grow}
      </Button>
      <Commands
        lines={[['openstack', 'volume', 'set', '--size', wanted.value, ...operands(name || id)]]}
        send={() => growVolume(id, Number(wanted.value))}
      />
    </Dialog>
  );
}
