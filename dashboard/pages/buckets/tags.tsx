/** The tags of a bucket or an object. */

import { setTag, type Tagged, tagsOf } from '../../api/buckets/tags.ts';
import { Button } from '../../components/button.tsx';
import { Field, useFields } from '../../components/fields.tsx';
import { Form } from '../../components/form.tsx';
import { Card } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useLoaded } from '../../live/use-loaded.ts';

export function Tags({ of }: { readonly of: Tagged }) {
  const [tags, source] = useLoaded(`${of.bucket}/${of.key}`, () => tagsOf(of));
  const [{ name, value }, bind, reset] = useFields({ name: '', value: '' });
  return (
    <Card title={p.buckets.tags}>
      <LoadProblem of={source} />
      <ul class="rows">
        {[...(tags ?? [])].map(([tag, text]) => (
          <li key={tag}>
            <bdi>
              {tag} = {text}
            </bdi>
            <span class="actions">
              <Button
                kind="quiet"
                icon="edit"
                label={`${w.edit} ${tag}`}
                do={() => {
                  bind('name').set(tag);
                  bind('value').set(text);
                }}
              />
              <Button
                kind="quiet"
                icon="delete"
                label={w.deleteNamed(tag)}
                do={() => setTag(of, tag)}
              />
            </span>
          </li>
        ))}
      </ul>
      <Form
        isInline
        button={tags?.has(name) ? p.buckets.saveTag : p.buckets.addTag}
        submit={() => setTag(of, name, value).then(reset)}
      >
        <Field label={p.buckets.tagKey} hint={p.hints.tagKey} {...bind('name')} required />
        <Field label={p.buckets.tagValue} hint={p.hints.tagValue} {...bind('value')} />
      </Form>
    </Card>
  );
}
