/** Fields of forms, out of the browser's own elements. */
import type { ComponentChildren } from 'preact';
import { useEffect, useId } from 'preact/hooks';
import { Name } from './name.tsx';

interface FieldProps {
  readonly label: string;
  readonly value: string;
  readonly set: (value: string) => void;
  readonly hint?: string;
  readonly type?: 'text' | 'password' | 'number' | 'search' | 'date';
  readonly autocomplete?: string;
  readonly placeholder?: string;
  readonly focus?: boolean;
  readonly required?: boolean;
  readonly min?: number | string;
  readonly max?: number;
  readonly rows?: number;
  /** Lines stay whole, however long. */
  readonly isCode?: boolean;
}

export function Field(props: FieldProps) {
  const { label, value, set, hint, focus, rows, isCode, type, ...more } = props;
  const id = useId();
  useEffect(() => {
    if (focus === true) document.getElementById(id)?.focus();
  }, [focus]);
  const own = {
    id,
    value,
    autofocus: focus === true,
    spellcheck: false,
    'aria-describedby': hint === undefined ? undefined : `${id}-hint`,
    onInput: (event: { currentTarget: { value: string } }) => set(event.currentTarget.value),
  };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {/* The types know each kind of input apart, and no choice among them. */}
      {rows === undefined ? (
        <input type={(type ?? 'text') as 'text'} autocomplete="off" {...more} {...own} />
      ) : (
        <textarea
          {...{ rows, required: more.required }}
          wrap={isCode === true ? 'off' : 'soft'}
          {...own}
        />
      )}
      {hint !== undefined && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

interface PickProps {
  readonly label: string;
  readonly options: readonly Option[];
  readonly value: string | undefined;
  readonly set: (id: string) => void;
  readonly hint?: string | undefined;
  readonly required?: boolean;
}

/** One of many, by the browser's own list. */
export function Pick({ label, options, value, set, hint, required }: PickProps) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <select
        {...{ id, value, required }}
        aria-describedby={hint === undefined ? undefined : `${id}-hint`}
        onChange={(event) => set(event.currentTarget.value)}
      >
        {options.map((option) => (
          <option key={option.id} value={option.id}>
            {option.name} {option.detail}
          </option>
        ))}
      </select>
      {hint !== undefined && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

interface Option {
  readonly id: string;
  readonly name: string;
  readonly detail?: string;
}

interface ChoiceProps {
  readonly label: string;
  readonly options: readonly Option[];
  readonly value: string | undefined;
  readonly set: (id: string) => void;
  readonly children?: ComponentChildren;
}

const inSightMax = 12;

/** One of several, all in sight as long as they are few. */
export function Choice({ label, options, value, set, children }: ChoiceProps) {
  const name = useId();
  if (options.length > inSightMax) return <Pick {...{ label, options, value, set }} />;
  return (
    <fieldset>
      <legend>{label}</legend>
      <div class="choices">
        {options.map((option) => (
          <label key={option.id} class="choice">
            <input
              type="radio"
              name={name}
              checked={option.id === value}
              onChange={() => set(option.id)}
            />
            <span>
              <Name of={option.name} />
              {option.detail !== undefined && <small>{option.detail}</small>}
            </span>
          </label>
        ))}
      </div>
      {children}
    </fieldset>
  );
}
