/** The end of a server's console log. */

import { useSignal } from '@preact/signals';
import { logOf } from '../../api/compute.ts';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/layout.tsx';
import { textOf } from '../../components/toasts.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useDebouncedRequest } from '../../live/use-debounced-request.ts';

const linesShown = 100;

export function ServerLog({ id, status }: { readonly id: string; readonly status: string }) {
  const tick = useSignal(0);
  const { found, refusal } = useDebouncedRequest(`${id} ${status} ${tick.value}`, () =>
    logOf(id, linesShown),
  );
  return (
    <Card
      title={p.server.log}
      actions={
        <Button needs="server-logs" do={() => tick.value++}>
          {p.server.refresh}
        </Button>
      }
    >
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: what scrolls must be reached by keyboard. */}
      <pre tabIndex={0}>
        {refusal === undefined ? (found ?? `${w.loading} …`) || p.server.noLog : textOf(refusal)}
      </pre>
    </Card>
  );
}
