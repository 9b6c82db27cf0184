/** Builds the topology diagram's boxes and labels row by row, from top to bottom. */
import type { FlowParticipant } from "../model/flows";
import type { NodeColumn } from "./columns";
import type { AllocationBox } from "./allocations";
import { truncateToWidth, splitIntoTwoLines, type DiagramBox, type DiagramLabel, type TextStyle } from "./drawing";
import type { LayoutDimensions } from "./layout";
import type { RowAttachmentEdge } from "./wires";

const LINE_HEIGHT = 15;
const ROW_GAP = 14;
/** Height in pixels of a box with a name and one detail line. */
const TWO_LINE_BOX_HEIGHT = 44;
const NAME_ROW_HEIGHT = 19;

export class DiagramBuilder {
  readonly boxes: DiagramBox[] = [];
  readonly labels: DiagramLabel[] = [];
  /** For each diagram row, the edge where flow lines attach, keyed by the id of the row's caller or callee. */
  readonly anchors = new Map<string, RowAttachmentEdge>();
  private y = 2;
  private nodesTop = 0;

  constructor(
    private readonly measures: LayoutDimensions,
    private readonly gutter: number,
    private readonly columns: readonly NodeColumn[],
  ) {}

  get height(): number {
    return Math.ceil(this.y);
  }

  /**
   * Adds a row for people or an external system.
   * @param room minimum height for the row's flow lines, in pixels
   */
  addExternalRow({ id, kind, label, detail }: FlowParticipant, note: string, room: number): void {
    const { names, width } = this.measures;
    const height = Math.max(TWO_LINE_BOX_HEIGHT, room);
    this.addNamedBox(
      {
        id,
        x: this.gutter,
        y: this.y,
        width: names || width - this.gutter - 1,
        height,
        style: kind === "people" ? "people" : "outside",
      },
      label,
      detail,
    );
    if (names) this.addNote(id, note, this.gutter + names + 16, height);
    this.y += height + 8;
  }

  /** Adds a note of at most two lines beside a row's box. */
  private addNote(id: string, text: string, x: number, height: number): void {
    const width = this.measures.width - x;
    const box = `note ${id}`;
    const lines = splitIntoTwoLines(text, width - 12, "detail");
    this.boxes.push({ id: box, x, y: this.y, width, height, style: "frame" });
    lines.forEach((line, index) =>
      this.addLabel(
        box,
        x + 12,
        this.y + height / 2 + 4 + (index - (lines.length - 1) / 2) * LINE_HEIGHT,
        width - 12,
        line,
        "detail",
      ),
    );
  }

  beginNodeColumns(): void {
    this.y += 10;
    this.nodesTop = this.y;
    const beside = this.columns.filter((column) => !column.below);
    beside.forEach((column) => this.addColumnHeader(column));
    this.y += columnHeaderHeight(beside) + (this.measures.names ? 4 : 12);
  }

  /**
   * Adds a row for a job or the Nomad servers, with its allocations in the node columns.
   * @param room minimum height for the row's flow lines, in pixels
   */
  addClusterRow({ id, label, detail }: FlowParticipant, copies: readonly AllocationBox[], room: number): void {
    const { names } = this.measures;
    const copyHeight = Math.max(
      Math.max(...copies.map(({ lines }) => lines.length), 1) * LINE_HEIGHT + 13,
      names ? 0 : room,
    );
    const height = names ? Math.max(TWO_LINE_BOX_HEIGHT, copyHeight, room) : copyHeight;
    if (names) this.addNamedBox({ id, x: this.gutter, y: this.y, width: names, height, style: "job" }, label, detail);
    else this.addNameAboveRow(label, detail);
    const left = names ? this.gutter : Math.min(...copies.map(({ from }) => from.x)) + 8;
    this.anchors.set(id, { x: left, top: this.y, bottom: this.y + height });
    copies.forEach((copy, index) =>
      this.addAllocationBox(`${id} ${index}`, copy, this.y + (height - copyHeight) / 2, copyHeight),
    );
    this.y += height + ROW_GAP;
  }

  private addNamedBox(box: DiagramBox, name: string, detail: string): void {
    const middle = box.y + box.height / 2;
    this.boxes.push(box);
    this.addLabel(box.id, box.x + 12, middle - 4, box.width - 24, name, "name");
    this.addLabel(box.id, box.x + 12, middle + 12, box.width - 24, detail, "detail");
    this.anchors.set(box.id, { x: box.x, top: box.y, bottom: box.y + box.height });
  }

  /** Adds a job's name above its row. The shared "gvfx-" prefix is dropped to save space. */
  private addNameAboveRow(name: string, detail: string): void {
    const [first, second] = this.columns;
    this.addLabel(first.id, first.x + 10, this.y + 12, first.width - 14, name.replace(/^gvfx-/, ""), "name");
    this.addLabel(second.id, second.x + 10, this.y + 12, second.width - 14, detail, "detail");
    this.y += NAME_ROW_HEIGHT;
  }

  private addAllocationBox(id: string, { from, to, floating, lines }: AllocationBox, y: number, height: number): void {
    const x = from.x + 8;
    const width = to.x + to.width - 8 - x;
    this.boxes.push({ id, x, y, width, height, style: floating ? "floating" : "copy" });
    lines.forEach((line, index) =>
      this.addLabel(
        id,
        x + width / 2,
        y + height / 2 + 4 + (index - (lines.length - 1) / 2) * LINE_HEIGHT,
        width - 8,
        line,
        "port",
        "middle",
      ),
    );
  }

  /**
   * Draws the frames of the node columns, and then any nodes below them. Call it after the last cluster row, which
   * determines the frames' height.
   */
  endNodeColumns(): void {
    const frame = ({ id, x, width, witness }: NodeColumn, y: number, height: number): DiagramBox => ({
      id,
      x,
      y,
      width,
      height,
      style: witness ? "witness" : "node",
    });
    this.boxes.unshift(
      ...this.columns
        .filter((column) => !column.below)
        .map((column) => frame(column, this.nodesTop, this.y - this.nodesTop)),
    );
    this.y += 10;
    for (const column of this.columns.filter(({ below }) => below)) {
      const height = columnHeaderHeight([column]) + 6;
      this.boxes.unshift(frame(column, this.y, height));
      this.addColumnHeader(column);
      this.y += height + 10;
    }
    this.y += 8;
  }

  private addColumnHeader({ id, x, width, name, lines }: NodeColumn): void {
    this.addLabel(id, x + 12, this.y + 20, width - 20, name, "name");
    lines.forEach((line, index) =>
      this.addLabel(id, x + 12, this.y + 36 + index * LINE_HEIGHT, width - 20, line, index === 0 ? "port" : "detail"),
    );
  }

  private addLabel(
    box: string,
    x: number,
    y: number,
    width: number,
    text: string,
    style: TextStyle,
    anchor: DiagramLabel["anchor"] = "start",
  ): void {
    this.labels.push({ in: box, x, y, ...truncateToWidth(text, width, style), style, anchor });
  }
}

function columnHeaderHeight(columns: readonly NodeColumn[]): number {
  return 28 + Math.max(...columns.map(({ lines }) => lines.length)) * LINE_HEIGHT;
}
