/** A server's snapshots, and the states before its reverts. */

import {
  deleteServerUndoPoint,
  runServerAction,
  type Server,
  serverUndoPoints,
} from '../../api/compute.ts';
import { type Image, images } from '../../api/images.ts';
import type { UndoPoint } from '../../api/volumes/volumes.ts';
import { Button } from '../../components/button.tsx';
import { datedName } from '../../components/fields.tsx';
import { confirmAction } from '../../components/form.tsx';
import { Card } from '../../components/layout.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { formatDateTime, inlineName, moment, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useLoaded } from '../../live/use-loaded.ts';

const words = p.volumes.points;

export function Snapshots({ server }: { readonly server: Server }) {
  const made = (useCollection(images) ?? [])
    .filter((image) => image.instance_uuid === server.id)
    .toSorted((a, b) => b.created_at.localeCompare(a.created_at));
  const [undoPoints = [], source] = useLoaded(server.id, () => serverUndoPoints(server.id));
  const ask = (title: string, time: string, revert: () => Promise<unknown>) => {
    const text = words.revertingServer(inlineName(server.name), moment(time));
    const warning = [text, words.serverKeeps, words.serverUndo].map((one) => (
      <p key={one}>{one}</p>
    ));
    confirmAction(title, <div class="stack">{warning}</div>, revert);
  };
  const goBack = ({ id, created_at }: Image) =>
    ask(p.server.goBack, created_at, () => runServerAction(server.id, 'rebuild', { imageRef: id }));
  const undo = ({ id, created_at }: UndoPoint) =>
    ask(words.undo, created_at, () => runServerAction(server.id, 'pileus-undo-revert', { id }));
  const remove = ({ id }: UndoPoint) =>
    confirmAction(w.deleteNamed(words.beforeRevert), w.irreversible, async () => {
      await deleteServerUndoPoint(server.id, id);
      await source.refresh();
    });
  const canMake = server.status === 'ACTIVE' || server.status === 'SHUTOFF';
  const isBusy = server['OS-EXT-STS:task_state'] !== null;
  const make = async () => {
    await runServerAction(server.id, 'createImage', { name: datedName(server.name) });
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
      <LoadProblem of={source} />
      <ul class="rows">
        {undoPoints.toReversed().map((point) => (
          <li key={point.id}>
            <span>
              {words.beforeRevert} <small>{moment(point.created_at)}</small>
              <br />
              <small>{words.keptUntil(formatDateTime(point.expires_at))}</small>
            </span>
            <div class="actions">
              <Button disabled={isBusy} do={() => undo(point)}>
                {words.undo}
              </Button>
              <Button icon="delete" disabled={isBusy} do={() => remove(point)}>
                {w.delete}
              </Button>
            </div>
          </li>
        ))}
        {made.map((image) => (
          <li key={image.id}>
            <span>
              <Name of={image.name} /> <small>{moment(image.created_at)}</small>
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
