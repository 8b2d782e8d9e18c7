import static java.util.stream.Collectors.joining;

import java.io.IOException;
import java.lang.classfile.AttributedElement;
import java.lang.classfile.Attributes;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassModel;
import java.lang.classfile.FieldModel;
import java.lang.classfile.MethodModel;
import java.lang.classfile.attribute.RecordComponentInfo;
import java.lang.constant.ClassDesc;
import java.lang.reflect.AccessFlag;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;

/**
 * The parts of {@code .ci/compatibility} that japicmp lacks. Each argument is a list of jars,
 * separated by semicolons.
 *
 * <ul>
 *   <li>{@code internal JARS} prints what is shaded or marked internal, for japicmp's {@code
 *       --exclude}.
 *   <li>{@code patterns RELEASED BUILT} fails if a record pattern or an exhaustive switch over a
 *       released type may no longer compile.
 * </ul>
 */
final class ApiInspector {
    private static final String MARKER = "Lcoop/sahkar/proto/Internal;";
    private static final String SHADED_LIBRARIES = "sahkar.shaded.";
    private static final String REMEDY =
            """
            The changes above break record patterns or exhaustive switches over released types.
            Restore those types. Add an option as a method of ExtendedOptions, and anything else as a
            new method or type; see docs/internals/client-library.md#extending-the-api.\
            """;

    private final Map<String, ClassModel> classes = new TreeMap<>();

    private ApiInspector(String jars) throws IOException {
        for (String jar : jars.split(";", -1)) {
            read(jar);
        }
    }

    public static void main(String[] args) throws IOException {
        ApiInspector released = new ApiInspector(args[1]);
        switch (args[0]) {
            case "internal" -> released.printInternal();
            case "patterns" -> released.checkPatterns(new ApiInspector(args[2]));
            default -> throw new IllegalArgumentException("unknown command " + args[0]);
        }
    }

    private void printInternal() {
        List<String> filters = new ArrayList<>();
        classes.forEach((name, model) -> filters.addAll(filters(name, model)));
        System.out.println(String.join(";", filters));
    }

    /** Compares this release's API with a build. A mark that only the build has does not count. */
    private void checkPatterns(ApiInspector build) {
        List<String> published =
                classes.keySet().stream()
                        .filter(name -> isAccessible(name) && !isInternal(name))
                        .toList();
        boolean changed = false;
        for (String name : published) {
            Optional<String> released = declaration(name);
            Optional<String> built = build.declaration(name);
            if (released.isPresent() && !released.equals(built)) {
                System.err.printf(
                        "%s changed%n  from: %s%n  to:   %s%n",
                        name, released.get(), built.orElse("neither a record nor sealed"));
                changed = true;
            }
        }
        if (changed) {
            System.err.println(REMEDY);
            System.exit(1);
        }
    }

    /** Describes a record's components or a sealed type's subtypes; empty for any other type. */
    private Optional<String> declaration(String name) {
        Set<String> subtypes = permittedSubtypes(name);
        if (!subtypes.isEmpty()) {
            return Optional.of("sealed, permits " + String.join(", ", subtypes));
        }
        return Optional.ofNullable(classes.get(name))
                .flatMap(model -> model.findAttribute(Attributes.record()))
                .map(record -> record.components().stream().map(ApiInspector::describe))
                .map(components -> components.collect(joining(", ", "record(", ")")));
    }

    /** Includes indirect subtypes: a switch may list those of a sealed type that is not public. */
    private Set<String> permittedSubtypes(String name) {
        Set<String> subtypes = new TreeSet<>();
        ClassModel model = classes.get(name);
        // javac seals an enum whose constants have bodies.
        if (model != null && !model.flags().has(AccessFlag.ENUM)) {
            model.findAttribute(Attributes.permittedSubclasses()).stream()
                    .flatMap(attribute -> attribute.permittedSubclasses().stream())
                    .map(subtype -> qualifiedName(subtype.asSymbol()))
                    .forEach(subtype -> {
                        subtypes.add(subtype);
                        subtypes.addAll(permittedSubtypes(subtype));
                    });
        }
        return subtypes;
    }

    private static String describe(RecordComponentInfo component) {
        String type =
                component
                        .findAttribute(Attributes.signature())
                        .map(generic -> generic.signature().stringValue())
                        .orElse(qualifiedName(component.descriptorSymbol()));
        return type + " " + component.name().stringValue();
    }

    /** The class file of a protected nested type has the public flag too. */
    private boolean isAccessible(String name) {
        ClassModel model = classes.get(name);
        return model != null
                && model.flags().has(AccessFlag.PUBLIC)
                && (!name.contains("$") || isAccessible(name.substring(0, name.lastIndexOf('$'))));
    }

    private void read(String jar) throws IOException {
        try (ZipFile zip = new ZipFile(jar)) {
            for (ZipEntry entry : Collections.list(zip.entries())) {
                if (entry.getName().endsWith(".class")) {
                    ClassModel model =
                            ClassFile.of().parse(zip.getInputStream(entry).readAllBytes());
                    classes.put(model.thisClass().asInternalName().replace('/', '.'), model);
                }
            }
        }
    }

    private List<String> filters(String name, ClassModel model) {
        if (isInternal(name)) {
            return name.endsWith(".package-info") ? List.of() : List.of(name);
        }
        List<String> filters = new ArrayList<>();
        for (FieldModel field : model.fields()) {
            if (isMarked(field)) {
                filters.add(name + "#" + field.fieldName().stringValue());
            }
        }
        for (MethodModel method : model.methods()) {
            if (isMarked(method)) {
                String simpleName = name.substring(name.lastIndexOf('.') + 1);
                String methodName = method.methodName().stringValue().replace("<init>", simpleName);
                String parameters =
                        method.methodTypeSymbol().parameterList().stream()
                                .map(ApiInspector::qualifiedName)
                                .collect(joining(","));
                filters.add(name + "#" + methodName + "(" + parameters + ")");
            }
        }
        return filters;
    }

    private boolean isInternal(String name) {
        if (name.startsWith(SHADED_LIBRARIES) || isMarked(classes.get(name))) {
            return true;
        }
        return name.contains("$")
                ? isInternal(name.substring(0, name.lastIndexOf('$')))
                : isMarked(classes.get(name.replaceFirst("[^.]+$", "package-info")));
    }

    private static boolean isMarked(AttributedElement element) {
        return element != null
                && element.findAttribute(Attributes.runtimeInvisibleAnnotations()).stream()
                        .flatMap(attribute -> attribute.annotations().stream())
                        .anyMatch(annotation -> annotation.className().equalsString(MARKER));
    }

    private static String qualifiedName(ClassDesc type) {
        if (type.isArray()) {
            return qualifiedName(type.componentType()) + "[]";
        }
        return type.isPrimitive()
                ? type.displayName()
                : type.packageName() + "." + type.displayName();
    }
}
