/** Text with a button that copies it. */

import { useSignal } from '@preact/signals';
import { w } from '../i18n/index.ts';
import { Icon } from './icon.tsx';
import { report } from './toasts.tsx';

async function copyText(text: string, near: Element): Promise<void> {
  if (isSecureContext) return navigator.clipboard.writeText(text);
  // The clipboard API needs HTTPS; copying a selection does not.
  getSelection()?.selectAllChildren(near);
  document.execCommand('copy');
}

function CopyButton({ text }: { readonly text: string }) {
  const isCopied = useSignal(false);
  const copy = async (button: HTMLElement) => {
    await copyText(text, button.previousElementSibling ?? button);
    isCopied.value = true;
    setTimeout(() => (isCopied.value = false), 2_000);
  };
  const label = isCopied.value ? w.copied : w.copy;
  return (
    <button
      type="button"
      class="quiet"
      aria-label={label}
      title={label}
      onClick={({ currentTarget }) => copy(currentTarget).catch(report)}
    >
      <Icon name={isCopied.value ? 'check' : 'copy'} />
    </button>
  );
}

export const CodeBlock = ({ text }: { readonly text: string }) => (
  <div class="command">
    <code>{text}</code>
    <CopyButton text={text} />
  </div>
);

export const Copyable = ({ text }: { readonly text: string }) => (
  <span class="copyable">
    <bdi class="mono">{text}</bdi>
    <CopyButton text={text} />
  </span>
);
