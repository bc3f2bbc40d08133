/** The last lines that the guest wrote to its serial line. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { logOf } from '../../api/compute.ts';
import { Button } from '../../components/button.tsx';
import { report } from '../../components/toasts.tsx';
import { p } from '../../i18n/pages.ts';

const linesShown = 100;

export function ServerLog({ id, status }: { readonly id: string; readonly status: string }) {
  const text = useSignal('');
  const load = async () => {
    text.value = await logOf(id, linesShown);
  };
  useEffect(() => {
    load().catch(report);
    // What a change of state writes is the likeliest reason to look.
  }, [id, status]);
  return (
    <section class="wide">
      <h2>{p.server.log}</h2>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls must be reached by keyboard. */}
      <pre tabIndex={0}>{text.value === '' ? p.server.noLog : text.value}</pre>
      <Button do={load}>{p.server.refresh}</Button>
    </section>
  );
}
