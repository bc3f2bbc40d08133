/** One file beside the list: what is in it, who may have it, and what it was before. */
import type { Entry } from '../../api/buckets/objects.ts';
import { Button } from '../../components/button.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { size, when } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { PreviewOf } from './preview.tsx';
import { save } from './save.ts';
import { Sharing } from './sharing.tsx';
import { Versions } from './versions.tsx';

export interface FilePlace {
  readonly container: string;
  /** With a slash at its end, or empty. */
  readonly folder: string;
  readonly entry: Entry;
}

interface DetailsProps extends FilePlace {
  readonly close: () => void;
}

export function FileDetails({ container, folder, entry, close }: DetailsProps) {
  const { id, bytes, changed, type } = entry;
  return (
    <Dialog title={id.slice(folder.length)} close={close}>
      <PreviewOf key={changed} {...{ container, name: id, type, bytes }} />
      <dl class="facts">
        <dt>{p.buckets.bytes}</dt>
        <dd>{size(bytes)}</dd>
        <dt>{p.buckets.changed}</dt>
        <dd>{when(`${changed}Z`)}</dd>
        <dt>{p.buckets.type}</dt>
        <dd>{type}</dd>
      </dl>
      <Button kind="main" do={() => save(container, id)}>
        {p.buckets.saveIt}
      </Button>
      <Sharing container={container} name={id} />
      <Versions key={changed} container={container} name={id} />
    </Dialog>
  );
}
