// Runs the page of a chaos run without a browser: a document of just the calls that the page makes. Prints
// what it would show, a text a line.
import fs from "node:fs";
import vm from "node:vm";

class Element {
  constructor(space, name) {
    Object.assign(this, { namespaceURI: space, name, attributes: {}, children: [], textContent: "" });
  }
  setAttribute(name, value) {
    if (/^on|^href$|^src$/.test(name) || /NaN|undefined|Infinity/.test(value))
      throw new Error(`<${this.name}> ${name}=${value}`);
    this.attributes[name] = value;
  }
  appendChild(child) {
    this.children.push(child);
    return child;
  }
  texts() {
    return [this.textContent, ...this.children.flatMap(child => child.texts())].filter(text => text !== "");
  }
}

const [, code, json] = fs
  .readFileSync(process.argv[2], "utf8")
  .match(/<script>(.*?)<\/script>.*id="run">(.*?)<\/script>/s);
const main = new Element("http://www.w3.org/1999/xhtml", "main");
const document = {
  getElementById: id => (id === "main" ? main : { textContent: json }),
  createElementNS: (space, name) => new Element(space, name),
};
vm.runInNewContext(code, { document, addEventListener: (_, draw) => draw() });
console.log([document.title, ...main.texts()].join("\n"));
