package coop.sahkar.client;

import com.fasterxml.jackson.annotation.JsonProperty;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import tools.jackson.databind.AnnotationIntrospector;
import tools.jackson.databind.BeanDescription;
import tools.jackson.databind.DeserializationConfig;
import tools.jackson.databind.JavaType;
import tools.jackson.databind.deser.BeanDeserializerBuilder;
import tools.jackson.databind.deser.ValueDeserializerModifier;
import tools.jackson.databind.deser.ValueInstantiator;
import tools.jackson.databind.introspect.AnnotatedField;
import tools.jackson.databind.introspect.AnnotatedMember;
import tools.jackson.databind.introspect.BeanPropertyDefinition;

/**
 * Refuses a class with a field that the parser cannot set, and that would silently keep its
 * default. A setter or parameter without a field of its name is assumed to set one other field, and
 * a constructor with parameters to set the final ones.
 */
final class UnsettableFields extends ValueDeserializerModifier {
    private static final long serialVersionUID = 1;

    @Override
    public BeanDeserializerBuilder updateBuilder(
            DeserializationConfig config,
            BeanDescription.Supplier supplier,
            BeanDeserializerBuilder builder) {
        BeanDescription bean = supplier.get();
        ValueInstantiator creator = builder.getValueInstantiator();
        boolean hasParameters = creator.canCreateFromObjectWith();
        if (!(hasParameters || creator.canCreateUsingDefault())
                || creator.canCreateUsingDelegate()
                || creator.canCreateUsingArrayDelegate()
                || (!hasParameters && bean.findJsonValueAccessor() != null)) {
            return builder;
        }
        Set<String> writers = new HashSet<>();
        for (BeanPropertyDefinition property : bean.findProperties()) {
            if (property.getMutator() != null) {
                writers.add(property.getInternalName());
            }
        }
        AnnotatedMember anySetter = bean.findAnySetterAccessor();
        if (anySetter != null) {
            writers.add(anySetter.getName());
        }
        List<AnnotatedField> unset = new ArrayList<>();
        for (AnnotatedField field : bean.getClassInfo().fields()) {
            if (!writers.remove(field.getName())
                    && !(hasParameters && Modifier.isFinal(field.getModifiers()))
                    && holdsData(field)
                    && !isIgnored(config, bean, builder, field)) {
                unset.add(field);
            }
        }
        if (unset.size() > writers.size()) {
            throw new IllegalArgumentException(describe(unset));
        }
        return builder;
    }

    /** False for helpers such as a lock or a logger, and for generated fields. */
    private static boolean holdsData(AnnotatedField field) {
        JavaType type = field.getType();
        boolean isHelper =
                TypeSchema.isJdk(type.getRawClass())
                        && !type.isContainerType()
                        && !type.isReferenceType()
                        && !type.isEnumType()
                        && ScalarSchemas.of(type.getRawClass()) == null;
        return !isHelper
                && !field.isTransient()
                && !field.getName().contains("$")
                && !TypeSchema.isJdk(field.getDeclaringClass());
    }

    private static boolean isIgnored(
            DeserializationConfig config,
            BeanDescription bean,
            BeanDeserializerBuilder builder,
            AnnotatedField field) {
        AnnotationIntrospector annotations = config.getAnnotationIntrospector();
        String name = BeanIntrospector.jsonName(bean, field.getName());
        Set<String> included =
                annotations.findPropertyInclusionByName(config, bean.getClassInfo()).getIncluded();
        return annotations.hasIgnoreMarker(config, field)
                || annotations.findPropertyAccess(config, field) == JsonProperty.Access.READ_ONLY
                || builder.hasIgnorable(name)
                || (included != null && !included.contains(name));
    }

    private static String describe(List<AnnotatedField> fields) {
        return fields.stream()
                        .map(field ->
                                field.getDeclaringClass().getSimpleName() + "." + field.getName())
                        .collect(Collectors.joining(", "))
                + " cannot be set; add a setter, make the field neither private nor final, use a"
                + " record, or mark the field as transient to leave it out";
    }
}
