/** Who may use a container, and how long things stay in it. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import {
  type Openness,
  policyOf,
  type Sharing,
  setPolicy,
  share,
  sharingOf,
} from '../../api/buckets/sharing.ts';
import { Button } from '../../components/button.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Choice, Field } from '../../components/form.tsx';
import { report } from '../../components/toasts.tsx';
import { p } from '../../i18n/pages.ts';
import { Rules } from './rules.tsx';

interface SettingsProps {
  readonly container: string;
  readonly close: () => void;
}

export const ContainerSettings = ({ container, close }: SettingsProps) => (
  <Dialog title={container} close={close}>
    <Session container={container} />
    <Rules container={container} />
    <Policy container={container} />
  </Dialog>
);

const waysToOpen: readonly Openness[] = ['closed', 'read', 'list'];
const listOf = (text: string): readonly string[] => text.split(/[\s,]+/).filter(Boolean);

function Session({ container }: { readonly container: string }) {
  const found = useSignal<Sharing | undefined>(undefined);
  useEffect(() => {
    sharingOf(container)
      .then((sharing) => {
        found.value = sharing;
      })
      .catch(report);
  }, [container]);
  const sharing = found.value;
  if (sharing === undefined) return null;
  const set = (change: Partial<Sharing>) => {
    found.value = { ...sharing, ...change };
  };
  return (
    <>
      <Choice
        label={p.buckets.whoReads}
        options={waysToOpen.map((id) => ({ id, name: p.buckets.openness[id] }))}
        value={sharing.openness}
        set={(id) => set({ openness: waysToOpen.find((one) => one === id) ?? 'closed' })}
      />
      <Field
        label={p.buckets.readers}
        hint={p.buckets.readersHint}
        value={sharing.readers.join(' ')}
        set={(text) => set({ readers: listOf(text) })}
      />
      <Field
        label={p.buckets.writers}
        value={sharing.writers.join(' ')}
        set={(text) => set({ writers: listOf(text) })}
      />
      <Button kind="main" do={() => share(container, sharing)}>
        {p.buckets.setWho}
      </Button>
      <p>
        <small>{p.buckets.liesIn(sharing.storagePolicy)}</small>
      </p>
    </>
  );
}

/** For what the lists above cannot say. */
function Policy({ container }: { readonly container: string }) {
  const text = useSignal('');
  const look = () => {
    policyOf(container)
      .then((found) => {
        text.value = found;
      })
      .catch(report);
  };
  return (
    <details class="below" onToggle={(event) => event.currentTarget.open && look()}>
      <summary>{p.buckets.policy}</summary>
      <Field
        label={p.buckets.policyJson}
        hint={p.buckets.policyHint}
        value={text.value}
        set={(value) => (text.value = value)}
        rows={10}
      />
      <Button do={() => setPolicy(container, text.value)}>{p.buckets.setPolicy}</Button>
    </details>
  );
}
