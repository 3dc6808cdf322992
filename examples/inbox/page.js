// follow keeps the list of one datacentre up to date. After a failure the browser resumes the watch by itself.
function follow(section) {
  const list = section.querySelector("ol");
  const status = section.querySelector("output");
  const source = new EventSource(`/${section.id}`);
  source.onmessage = ({ data }) => {
    const event = JSON.parse(data);
    if (event.reset) list.replaceChildren();
    if (event.row) update(list, event);
    if (event.current) status.value = `Live · ${list.children.length} in the inbox`;
    if (event.error) status.value = "Unavailable";
  };
  source.onerror = () => {
    status.value = "Reconnecting…";
    // A browser gives up after an error of a proxy.
    if (source.readyState === EventSource.CLOSED) setTimeout(follow, 1000, section);
  };
}

// update puts a row at its place, the latest one first. Rows can arrive late, and more than once.
function update(list, { row, values, deleted }) {
  const items = [...list.children];
  items.find((item) => item.dataset.row === row)?.remove();
  if (deleted) return;
  const older = items.find((item) => item.dataset.row < row);
  list.insertBefore(itemOf(row, values[0].data), older ?? null); // each row is written once, so it has no siblings
}

function itemOf(row, base64) {
  const message = new TextDecoder().decode(Uint8Array.from(atob(base64), (c) => c.charCodeAt(0)));
  const [, datacentre, text] = message.match(/^(\w+): (.*)$/s);
  const item = document.querySelector("template").content.firstChild.cloneNode(true);
  const [from, body, time, remove] = item.children;
  item.dataset.row = row;
  from.textContent = from.dataset.datacentre = datacentre;
  body.textContent = text;
  time.dateTime = row.split("/")[0];
  time.textContent = new Date(time.dateTime).toLocaleTimeString();
  remove.onclick = () => post(item.closest("section").id, { delete: row });
  return item;
}

// post sends a form, and returns whether that has worked. Otherwise it shows why not.
async function post(path, fields) {
  const error = document.querySelector("#error");
  try {
    const answer = await fetch(`/${path}`, { method: "POST", body: new URLSearchParams(fields) });
    error.textContent = await answer.text();
    return answer.ok;
  } catch {
    error.textContent = "The server does not answer.";
    return false;
  }
}

for (const section of document.querySelectorAll("section")) {
  follow(section);
  const form = section.querySelector("form");
  form.onsubmit = async (event) => {
    event.preventDefault();
    if (await post(section.id, new FormData(form))) form.reset();
  };
}

const link = document.querySelector("#link");
link.querySelector("button").onclick = async () => {
  const cut = !link.classList.contains("cut");
  if (await post("link", { state: cut ? "cut" : "up" })) link.classList.toggle("cut", cut);
};
