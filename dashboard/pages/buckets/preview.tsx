/** What a file looks like. Text is shown as text and pictures as pictures; nothing of a tenant's becomes a page. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { type Preview, previewOf } from '../../api/buckets/preview.ts';
import { report } from '../../components/toasts.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';

export function PreviewOf(file: Parameters<typeof previewOf>[0]) {
  const shown = useSignal<Preview | undefined>(undefined);
  useEffect(() => {
    let isGone = false;
    const free = (preview: Preview | undefined) => {
      if (preview?.kind === 'picture') URL.revokeObjectURL(preview.url);
    };
    previewOf(file)
      .then((preview) => {
        if (isGone) free(preview);
        else shown.value = preview;
      })
      .catch(report);
    return () => {
      isGone = true;
      free(shown.peek());
    };
  }, []);
  const preview = shown.value;
  if (preview === undefined) return <p class="preview empty">{w.loading}</p>;
  if (preview.kind === 'none') return <p class="preview empty">{p.buckets.noPreview}</p>;
  if (preview.kind === 'picture') return <img class="preview" src={preview.url} alt={file.name} />;
  return (
    <>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls must be reached by keyboard. */}
      <pre class="preview" tabIndex={0}>
        {preview.text}
      </pre>
      {!preview.isWhole && <small>{p.buckets.beginning}</small>}
    </>
  );
}
