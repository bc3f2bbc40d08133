/** Shows text, pictures, audio, video and PDF. */

import { useEffect, useMemo } from 'preact/hooks';
import type { ObjectEntry } from '../../api/buckets/listing.ts';
import { previewOf } from '../../api/buckets/preview.ts';
import { Empty } from '../../components/layout.tsx';
import { textOf } from '../../components/toasts.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useDebouncedRequest } from '../../live/use-debounced-request.ts';
import type { BucketProps } from './access.tsx';

export function ObjectPreview({ bucket, entry }: BucketProps & { readonly entry: ObjectEntry }) {
  const { found, refusal } = useDebouncedRequest(entry.id, () => previewOf(bucket, entry));
  if (refusal !== undefined) return <p class="problem">{textOf(refusal)}</p>;
  if (!found)
    return (
      <div class="preview">
        <Empty icon="file" text={found === null ? p.buckets.noPreview : w.loading} />
      </div>
    );
  if (found instanceof Blob) return <Media blob={found} name={entry.key} />;
  return (
    <div>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a scrolling region must be reachable by keyboard. */}
      <pre class="preview" tabIndex={0}>
        {found.text}
      </pre>
      {!found.isWhole && <small>{p.buckets.beginning}</small>}
    </div>
  );
}

function Media({ blob, name }: { readonly blob: Blob; readonly name: string }) {
  const url = useMemo(() => URL.createObjectURL(blob), [blob]);
  useEffect(() => () => URL.revokeObjectURL(url), [url]);
  if (blob.type.startsWith('image/')) return <img class="preview" src={url} alt={name} />;
  if (blob.type === 'application/pdf') return <iframe class="preview" src={url} title={name} />;
  // biome-ignore lint/a11y/useMediaCaption: a stored object comes without captions.
  return <video class="preview" src={url} aria-label={name} controls />;
}
