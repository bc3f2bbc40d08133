/** The form for a price book. A new price book starts from the last price book. */

import { useSignal } from '@preact/signals';
import { priceBooks, setPrices } from '../../api/usage/costs.ts';
import type { PriceBook, PriceLine } from '../../api/usage/prices.ts';
import { Button } from '../../components/button.tsx';
import { Field, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { bookText, proposedBook, withUsualLines } from './price-book.ts';

export function NewPrices({ corrected }: { readonly corrected?: PriceBook }) {
  const books = useCollection(priceBooks);
  const book = corrected
    ? { ...withUsualLines(corrected.content), valid_from: corrected.valid_from }
    : proposedBook(books?.at(-1)?.content, Date.now());
  const { currency, valid_from, tax = '', issuer = '' } = book;
  const [head, bind] = useFields({ currency, valid_from, tax: String(tax), issuer });
  const prices = useSignal(new Map<string, string>());
  const yaml = useSignal<string | undefined>(undefined);
  const lines = book.lines.map((one) => ({
    ...one,
    price: prices.value.get(one.name) ?? one.price,
  }));
  const text =
    yaml.value ?? bookText({ ...book, ...head, currency: head.currency.toUpperCase(), lines });
  const amount = { type: 'number', min: 0, step: 'any' } as const;
  return (
    <FormDialog
      title={corrected ? p.costs.correct : p.costs.set}
      kind="side broad"
      disabled={books === undefined || (lines.every(({ price }) => price === '') && !yaml.value)}
      errors={
        yaml.value === undefined
          ? { currency: ['currency'], valid_from: ['valid_from'] }
          : { text: ['*'] }
      }
      submit={() => setPrices(text, corrected?.id)}
    >
      {yaml.value === undefined ? (
        <>
          <div class="field-row">
            <Field
              label={p.costs.currency}
              hint={p.costs.currencyHint}
              {...bind('currency')}
              focus
              required
            />
            <Field
              label={p.costs.from}
              hint={p.costs.fromHint}
              type="date"
              {...bind('valid_from')}
              required
            />
            <Field label={p.costs.tax} hint={p.costs.taxHint} {...amount} {...bind('tax')} />
          </div>
          <fieldset class="field-row">
            <legend>{p.costs.prices}</legend>
            {lines.map((line) => (
              <Field
                key={line.name}
                label={line.name}
                hint={termsOf(line)}
                placeholder={p.costs.free}
                {...amount}
                value={String(line.price)}
                set={(price) => (prices.value = new Map(prices.value).set(line.name, price))}
              />
            ))}
          </fieldset>
          <Field label={p.costs.issuer} hint={p.costs.issuerHint} rows={2} {...bind('issuer')} />
          <div class="actions">
            <Button icon="edit" do={() => (yaml.value = text)}>
              {p.costs.asYaml}
            </Button>
          </div>
        </>
      ) : (
        <Field
          label={p.costs.book}
          hint={p.costs.bookHint}
          name="text"
          value={text}
          set={(typed) => (yaml.value = typed)}
          rows={24}
          isCode
          focus
          required
        />
      )}
    </FormDialog>
  );
}

/** The unit of a price, and the terms that only the YAML can change. */
export function termsOf({
  unit,
  kind,
  per,
  when,
  free,
  monthly_cap,
  tiers,
  tax,
}: PriceLine): string {
  const terms = JSON.stringify({ ...Object(when), free, monthly_cap, tiers, tax })
    .replace(/["{}]/g, '')
    .replace(/[:,]/g, '$& ');
  return p.costs.per[per ?? 'unit'](unit ?? kind) + (terms && ` (${terms})`);
}
