/** The users whose passwords the cluster stores. */
import { useState } from "preact/hooks";
import {
  api,
  apiList,
  Await,
  Button,
  type Column,
  Confirm,
  copy,
  Dialog,
  DialogButton,
  FormDialog,
  href,
  may,
  me,
  Name,
  navigate,
  Notice,
  type Responses,
  TextField,
  useData,
  useForm,
} from "../ui/mod.ts";
import { List } from "./list.tsx";

type User = Responses.User;

const COLUMNS: readonly Column<User>[] = [
  { label: "User", cell: ({ name }) => <Name>{name}</Name>, sortBy: ({ name }) => name },
  { label: "Mechanisms", width: 280, cell: ({ mechanisms }) => <span class="muted">{mechanisms.join(", ")}</span> },
  {
    label: "Access",
    width: 110,
    cell: ({ name }) => <a href={href(["security", "acls"], { q: `User:${name}` })}>Show ACLs</a>,
  },
];

const ACTIONS: Column<User> = {
  label: "Actions",
  width: 240,
  isNumeric: true,
  isLabelHidden: true,
  cell: ({ name }) => (
    <>
      <DialogButton kind="quiet" label={`Change password of ${name}`} dialog={(close) => <SetPassword user={name} onClose={close} />}>
        Change password
      </DialogButton>
      <DialogButton kind="quiet" label={`Delete ${name}`} dialog={(close) => <DeleteUser name={name} onClose={close} />}>
        Delete
      </DialogButton>
    </>
  ),
};

const isMe = (name: string): boolean => me.value?.principal === `User:${name}`;

export function Users() {
  const loaded = useData((signal) => apiList(["users"], (page: Responses.UserPage) => page.users, { signal }), []);
  const [created, setCreated] = useState<NewUser | null>(null);
  const mayChange = may("alter", "cluster");
  return (
    <Await loaded={loaded}>
      {(users) => (
        <>
          <List
            noun="users"
            rows={users}
            columns={COLUMNS}
            textOf={({ name }) => name}
            mayChange={mayChange}
            actions={ACTIONS}
            add={
              <DialogButton kind="primary" dialog={(close) => <CreateUser taken={users} onCreated={setCreated} onClose={close} />}>
                Create user
              </DialogButton>
            }
          >
            Users log in with a password on SASL listeners. Start the broker with <code>--secure</code> to get such a listener.
          </List>
          <p class="hint">Users from JAAS settings, single sign-on, tokens and certificates are not listed.</p>
          {created && <ShowPassword user={created} onClose={() => setCreated(null)} />}
        </>
      )}
    </Await>
  );
}

interface NewUser {
  readonly name: string;
  readonly password: string;
}

function CreateUser({ taken, onCreated, onClose }: { taken: readonly User[]; onCreated: (user: NewUser) => void; onClose: () => void }) {
  const [name, setName] = useState("");
  const submit = async () => {
    if (taken.some((one) => one.name === name)) throw new Error(`The user "${name}" exists: choose another name`);
    // Hexadecimal digits need no quoting in any client's settings.
    const password = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");
    await api("PUT", ["users", name], { body: { password } });
    onCreated({ name, password });
  };
  return (
    <FormDialog title="Create user" action="Create" onSubmit={submit} onClose={onClose}>
      <TextField label="Name" required hint="The next step shows a generated password" value={name} onChange={setName} />
    </FormDialog>
  );
}

function ShowPassword({ user: { name, password }, onClose }: { user: NewUser; onClose: () => void }) {
  return (
    <Dialog title={`Created the user "${name}"`} onClose={onClose}>
      <div class="stack">
        <p>Copy the password now. It is shown only once, because the cluster stores only its hash.</p>
        <Notice>
          <code>{password}</code>
        </Notice>
        <div class="actions">
          <Button onClick={() => copy(password)}>Copy password</Button>
          <Button onClick={onClose}>Close</Button>
          <Button kind="primary" onClick={() => navigate(href(["security", "acls"], { grant: `User:${name}` }))}>Grant access</Button>
        </div>
      </div>
    </Dialog>
  );
}

function SetPassword({ user, onClose }: { user: string; onClose: () => void }) {
  const [{ password, again }, bind] = useForm({ password: "", again: "" });
  const submit = async () => {
    if (password !== again) throw new Error("The passwords differ: type them again");
    await api("PUT", ["users", user], { body: { password } });
    return `Changed the password of "${user}"`;
  };
  return (
    <FormDialog title={`Change the password of "${user}"`} action="Change" onSubmit={submit} onClose={onClose}>
      <Notice tone="warning">
        The old password stops working at once, and {isMe(user) ? "you must log in again" : "the user's sessions in the console end"}.
      </Notice>
      <TextField label="Password" type="password" autocomplete="new-password" required {...bind("password")} />
      <TextField label="Password again" type="password" autocomplete="new-password" required {...bind("again")} />
    </FormDialog>
  );
}

function DeleteUser({ name, onClose }: { name: string; onClose: () => void }) {
  const submit = () => api("DELETE", ["users", name]).then(() => `Deleted the user "${name}"`);
  return (
    <Confirm title={`Delete the user "${name}"?`} action="Delete user" onSubmit={submit} onClose={onClose}>
      {isMe(name) && (
        <p>
          <strong>This is your own user.</strong>
        </p>
      )}
      The password is lost, and all connections of the user close. Its ACLs and quotas stay.
    </Confirm>
  );
}
