/** The form for a new price book, which starts from the last one. */

import { priceBooks, setPrices } from '../../api/usage/costs.ts';
import type { PriceBook } from '../../api/usage/prices.ts';
import { Field, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';

const firstBook = `currency: EUR
valid_from: 2026-01-01
lines:
  - { name: vCPUs, kind: server, when: { state: running }, unit: vCPU, quantity: vcpus, price: 0.008, per: hour }
  - { name: Memory, kind: server, when: { state: running }, unit: GiB, quantity: memory_mib / 1024, price: 0.004, per: hour }
  - { name: Root disks, kind: server, unit: GiB, quantity: disk_gib, price: 0.05, per: month }
  - { name: Volumes, kind: volume, unit: GiB, quantity: size_gib, price: 0.05, per: month }
  - { name: Object storage, kind: object-storage, unit: GB, quantity: bytes / 1000000000, price: 0.02, per: month }
  - { name: Floating IPs, kind: floating-ip, price: 0.005, per: hour, monthly_cap: 3 }
`;

const dayMs = 86_400_000;

/** A new price book must start after today and after the previous book. */
function after({ text, valid_from }: PriceBook): string {
  const next = Math.max(Date.now(), Date.parse(valid_from)) + dayMs;
  const day = new Date(next).toISOString().slice(0, 10);
  return text.replace(/^valid_from:.*$/m, `valid_from: ${day}`);
}

export function NewPrices() {
  const last = useCollection(priceBooks)?.at(-1);
  const [{ text }, bind] = useFields({ text: last === undefined ? firstBook : after(last) });
  return (
    <FormDialog
      title={p.costs.set}
      kind="side broad"
      errors={{ text: /./ }}
      submit={() => setPrices(text)}
    >
      <Field
        label={p.costs.book}
        hint={p.costs.bookHint}
        {...bind('text')}
        rows={20}
        isCode
        focus
        required
      />
    </FormDialog>
  );
}
