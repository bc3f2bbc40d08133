/** A server's snapshots. */

import { runServerAction, type Server } from '../../api/compute.ts';
import { type Image, images } from '../../api/images.ts';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/layout.tsx';
import { Name } from '../../components/name.tsx';
import { runWithUndo } from '../../components/toasts.tsx';
import { formatDateTime, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';

export function Snapshots({ server }: { readonly server: Server }) {
  const made = (useCollection(images) ?? [])
    .filter((image) => image.instance_uuid === server.id)
    .toSorted((a, b) => b.created_at.localeCompare(a.created_at));
  // Overwritten data cannot be recovered, so the action is delayed for an undo.
  const goBack = (image: Image) =>
    runWithUndo(w.goingBack(server.name, image.name), () =>
      runServerAction(server.id, 'rebuild', { imageRef: image.id }),
    );
  const canMake = server.status === 'ACTIVE' || server.status === 'SHUTOFF';
  const isBusy = server['OS-EXT-STS:task_state'] !== null;
  const make = async () => {
    const name = `${server.name} ${new Date().toISOString().slice(0, 19).replace('T', ' ')}`;
    await runServerAction(server.id, 'createImage', { name });
    images.touch();
  };
  return (
    <Card
      title={p.server.snapshots}
      actions={
        <Button icon="snapshot" do={make} disabled={!canMake || isBusy}>
          {p.server.snapshot}
        </Button>
      }
    >
      {made.length === 0 && <p class="muted">{p.server.noSnapshots}</p>}
      <ul class="rows">
        {made.map((image) => (
          <li key={image.id}>
            <span>
              <Name of={image.name} /> <small>{formatDateTime(image.created_at)}</small>
            </span>
            <Button disabled={image.status !== 'active' || isBusy} do={() => goBack(image)}>
              {image.status === 'active' ? p.server.goBack : p.states.WORKING}
            </Button>
          </li>
        ))}
      </ul>
    </Card>
  );
}
