/** Text for other programs, with a button that copies it. */
import { useSignal } from '@preact/signals';
import { w } from '../i18n/index.ts';

export function Copied({ text }: { readonly text: string }) {
  const isCopied = useSignal(false);
  // Browsers have a clipboard for pages only where the connection is safe.
  const canCopy = 'clipboard' in navigator;
  const copy = async () => {
    await navigator.clipboard.writeText(text);
    isCopied.value = true;
    setTimeout(() => {
      isCopied.value = false;
    }, 2_000);
  };
  return (
    <div class="command">
      <code>{text}</code>
      {canCopy && (
        <button type="button" class="plain" onClick={copy}>
          {isCopied.value ? w.copied : w.copy}
        </button>
      )}
    </div>
  );
}
