/** Form fields with their labels. */
import type { ComponentChildren } from "preact";
import { useId, useState } from "preact/hooks";
import { param, setParams } from "./router.ts";

interface FieldProps<T> {
  readonly label: string;
  readonly value: T;
  readonly onChange: (value: T) => void;
  readonly hint?: ComponentChildren;
  readonly disabled?: boolean;
}

interface Control {
  readonly id: string;
  readonly "aria-describedby": string | undefined;
}

function Field({ label, hint, children }: { label: string; hint: ComponentChildren; children: (control: Control) => ComponentChildren }) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {children({ id, "aria-describedby": hint ? `${id}-hint` : undefined })}
      {hint && <div class="hint" id={`${id}-hint`}>{hint}</div>}
    </div>
  );
}

interface TextProps extends FieldProps<string> {
  readonly type?: "text" | "search" | "password" | "number" | "datetime-local";
  readonly placeholder?: string;
  readonly required?: boolean;
  readonly pattern?: string;
  readonly min?: number;
  readonly step?: number | "any";
  readonly autocomplete?: string;
  readonly suggestions?: readonly string[];
}

export function TextField({ label, hint, onChange, suggestions, type = "text", ...rest }: TextProps) {
  return (
    <Field label={label} hint={hint}>
      {(control) => (
        <>
          <input
            type={type as "text"}
            autocomplete="off"
            spellcheck={false}
            list={(suggestions && `${control.id}-list`) as string}
            onInput={(event) => onChange(event.currentTarget.value)}
            {...control}
            {...rest}
          />
          {suggestions && <datalist id={`${control.id}-list`}>{suggestions.map((one) => <option key={one} value={one} />)}</datalist>}
        </>
      )}
    </Field>
  );
}

export function TextArea({ label, hint, onChange, ...rest }: FieldProps<string> & { rows?: number; placeholder?: string }) {
  return (
    <Field label={label} hint={hint}>
      {(control) => (
        <textarea
          rows={4}
          spellcheck={false}
          onInput={(event) => onChange(event.currentTarget.value)}
          {...control}
          {...rest}
        />
      )}
    </Field>
  );
}

/** @param options pairs of value and label. */
export function Select<T extends string>(
  { label, hint, onChange, options, ...rest }: FieldProps<T> & { readonly options: readonly (readonly [T, string])[] },
) {
  // The closed list may cut a long name off.
  const longName = options.find(([value, text]) => value === rest.value && /\S{30}/.test(text))?.[1];
  return (
    <Field label={label} hint={hint ?? longName}>
      {(control) => (
        <select onChange={(event) => onChange(event.currentTarget.value as T)} {...control} {...rest}>
          {options.map(([value, text]) => <option key={value} value={value}>{text}</option>)}
        </select>
      )}
    </Field>
  );
}

export function Checkbox({ label, value, onChange, disabled }: Omit<FieldProps<boolean>, "hint">) {
  return (
    <label class="checkbox">
      <input type="checkbox" checked={value} disabled={disabled} onChange={(event) => onChange(event.currentTarget.checked)} />
      {label}
    </label>
  );
}

/** A search field whose text is a parameter of the URL. Read it with `param(name)`. The key `/` focuses the field. */
export function SearchBox({ label, name = "q" }: { readonly label: string; readonly name?: string }) {
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      spellcheck={false}
      value={param(name)}
      onInput={(event) => setParams({ [name]: event.currentTarget.value })}
    />
  );
}

/** Returns the values of a form, and a function that returns `value` and `onChange` for a field: `<TextField {...bind("name")} />`. */
export function useForm<T extends object>(initial: T) {
  const [values, setValues] = useState(initial);
  const bind = <K extends keyof T>(key: K) => ({
    value: values[key],
    onChange: (value: T[K]) => setValues((old) => ({ ...old, [key]: value })),
  });
  return [values, bind] as const;
}
