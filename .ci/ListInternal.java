import static java.util.stream.Collectors.joining;

import java.io.IOException;
import java.lang.classfile.AttributedElement;
import java.lang.classfile.Attributes;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassModel;
import java.lang.classfile.FieldModel;
import java.lang.classfile.MethodModel;
import java.lang.constant.ClassDesc;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;

/** Prints what the given jars mark as internal, in the syntax of japicmp's {@code --exclude}. */
final class ListInternal {
    private static final String MARKER = "Lcoop/sahkar/proto/Internal;";

    private final Map<String, ClassModel> classes = new TreeMap<>();

    void main(String[] jars) throws IOException {
        for (String jar : jars) {
            read(jar);
        }
        List<String> filters = new ArrayList<>();
        classes.forEach((name, model) -> filters.addAll(filters(name, model)));
        System.out.println(String.join(";", filters));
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
                                .map(ListInternal::qualifiedName)
                                .collect(joining(","));
                filters.add(name + "#" + methodName + "(" + parameters + ")");
            }
        }
        return filters;
    }

    private boolean isInternal(String name) {
        if (isMarked(classes.get(name))) {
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
