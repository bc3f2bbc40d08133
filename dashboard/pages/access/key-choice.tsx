/** The button that connects an S3 client, and its choice of a key. */

import { useSignal } from '@preact/signals';
import { may } from '../../api/session.ts';
import { Button } from '../../components/button.tsx';
import { Dialog, showDialog } from '../../components/dialog.tsx';
import { p } from '../../i18n/pages.ts';
import { Connect } from './connect.tsx';
import { NewIamUser } from './iam-users.tsx';

/** For a bucket, the first offer is a key that opens nothing else. */
export function connectTo(bucket: string | undefined): void {
  showDialog(
    bucket && may('buckets') ? <KeyChoice bucket={bucket} /> : <Connect bucket={bucket} />,
  );
}

function KeyChoice({ bucket }: { readonly bucket: string }) {
  const choice = useSignal<'new' | 'own' | undefined>(undefined);
  if (choice.value === 'new') return <NewIamUser bucket={bucket} />;
  if (choice.value === 'own') return <Connect bucket={bucket} />;
  return (
    <Dialog title={p.buckets.connect} kind="middle">
      <p>{p.access.whichKey}</p>
      <div class="actions">
        <Button kind="main" icon="key" do={() => (choice.value = 'new')}>
          {p.buckets.createKey}
        </Button>
        <Button do={() => (choice.value = 'own')}>{p.access.useOwnKey}</Button>
      </div>
    </Dialog>
  );
}

export const ConnectButton = ({ bucket }: { readonly bucket?: string }) => (
  <Button icon="connect" needs="nothing" do={() => connectTo(bucket)}>
    {p.buckets.connect}
  </Button>
);
